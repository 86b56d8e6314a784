package main

import (
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

// reconfigure proposes that `voters` vote, and that all other replicas are learners.
func (r *replica) reconfigure(voters []string) {
	wanted := map[uint64]bool{}
	for _, node := range voters {
		wanted[raftID(node)] = true
	}
	change := raftpb.ConfChangeV2{Transition: r.transition}
	for _, id := range r.members.Learners {
		if wanted[id] {
			change.Changes = append(change.Changes, raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeID: id})
		}
	}
	for _, id := range r.members.Voters {
		if !wanted[id] {
			change.Changes = append(change.Changes, raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddLearnerNode, NodeID: id})
		}
	}
	if len(change.Changes) > 0 {
		r.proposeChange(change)
	}
}

// leaveJointIfDue makes a leader end a joint configuration that the library does not end itself.
func (r *replica) leaveJointIfDue() {
	isExplicitJoint := len(r.members.VotersOutgoing) > 0 && !r.members.AutoLeave
	if isExplicitJoint && r.applied >= r.changeIndex && r.node.BasicStatus().RaftState == raft.StateLeader {
		r.proposeChange(raftpb.ConfChangeV2{})
	}
}

// proposeChange may have no effect: the library refuses a change while another one is pending.
func (r *replica) proposeChange(change raftpb.ConfChangeV2) {
	if err := r.node.ProposeConfChange(change); err != raft.ErrProposalDropped {
		check(err)
		r.changeIndex = must(r.storage.LastIndex()) + 1
	}
}

func (r *replica) applyChange(entry raftpb.Entry) {
	var change raftpb.ConfChangeV2
	check(change.Unmarshal(entry.Data))
	r.members = *r.node.ApplyConfChange(change)
	reportConfiguration(r.members)
}
