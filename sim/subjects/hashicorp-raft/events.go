package main

// The library's keys in its stable store. It stores the term of a vote before the candidate.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

// reportBallot reports the stored term and vote, which must be durable.
func (d *disk) reportBallot() {
	write("synod", object{"type": "event", "event": "term", "term": must(d.GetUint64([]byte(termKey)))})
	// The only error is that the replica has never voted.
	if candidate, err := d.Get([]byte(candidateKey)); err == nil && len(candidate) > 0 {
		term := must(d.GetUint64([]byte(voteTermKey)))
		write("synod", object{"type": "event", "event": "vote", "term": term, "candidate": string(candidate)})
	}
}
