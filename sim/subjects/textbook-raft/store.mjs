// The state machine: a key-value store.

/**
 * @typedef {{msg_id: number, key: string} & (
 *   | {type: "read" | "delete"}
 *   | {type: "write" | "append", value: string}
 *   | {type: "cas", from: string | null, to: string})} Request
 */

// Maelstrom's error codes.
export const UNAVAILABLE = 11;
const NO_SUCH_KEY = 20;
const MISMATCH = 22;

/**
 * Executes `request` on `values`, and returns the reply.
 * @param {Map<string, string>} values
 * @param {Request} request
 * @returns {object}
 */
export function execute(values, request) {
  const value = values.get(request.key) ?? null;
  const ok = { type: `${request.type}_ok`, in_reply_to: request.msg_id };
  switch (request.type) {
    case "read":
      return { ...ok, value };
    case "delete":
      values.delete(request.key);
      return ok;
    case "write":
      values.set(request.key, request.value);
      return ok;
    case "append":
      values.set(request.key, (value ?? "") + request.value);
      return ok;
    case "cas":
      if (value !== request.from) {
        return { ...ok, type: "error", code: value === null ? NO_SUCH_KEY : MISMATCH, value };
      }
      values.set(request.key, request.to);
      return ok;
  }
}
