import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const LOCAL = "cluster/src/local-state.ts";
const APPLIED = "log/src/replica/applied-state.ts";
const CALLS = "cluster/src/admin/members/member-calls.ts";
const COMPLETE = "cluster/src/admin/members/complete-change.ts";

export const embeddedBugs: readonly Mutant[] = [
  bug("410", "embedded", ["V17"], "A local state shows a part of a batch.", [
    APPLIED,
    "if (rounds.isApplying) return",
    "if (rounds.isApplying && Number.isNaN(0)) return",
  ]),
  bug("411", "embedded", ["V17"], "A removed node shows its local state.", [
    APPLIED,
    'if (roleOf(this.#context, this.#parts) === "removed")',
    'if (roleOf(this.#context, this.#parts) === "removed" && Number.isNaN(0))',
  ]),
  bug("412", "embedded", ["V17", "V19"], "A local state stays with the machine that a snapshot has replaced.", [
    APPLIED,
    "?? applier.composite;",
    "?? ((this as { first?: Composite }).first ??= applier.composite);",
  ]),
  bug("413", "embedded", ["V18"], "A barrier does not ask the leader.", [
    LOCAL,
    "probeRead(this.#replica, resolve)",
    "resolve(null)",
  ]),
  bug("414", "embedded", ["V18"], "`node.local` resolves before the node has caught up.", [
    LOCAL,
    "await local.barrier(options);",
    "",
  ]),
  bug("415", "embedded", ["V19"], "A subscriber is told only the first state.", [
    LOCAL,
    "if (Object.is(identity, told)) return;",
    "if (told !== NOTHING && identity !== UNREADABLE) return;",
  ]),
  bug("416", "embedded", ["V19"], "A subscriber is not told that the state is unreadable.", [
    LOCAL,
    "onUnreadable?.(found)",
    "undefined",
  ]),
  bug("417", "embedded", ["V19"], "A subscription does not end.", [
    APPLIED,
    "return () => void this.#listeners.delete(listener);",
    "return () => undefined;",
  ]),
  bug("418", "embedded", ["V20"], "`members.replace` does not wait for the copies of the keyed groups.", [
    CALLS,
    "await untilCaughtUp(this.#context.quorate, node, task).catch(unlessNoCatalog);",
    "",
  ]),
  bug("419", "embedded", ["V20"], "`members.remove` does not wait for the keyed groups.", [
    CALLS,
    "await untilVacated(this.#context.quorate, node, task).catch(unlessNoCatalog);",
    "await Promise.resolve();",
  ]),
  bug("420", "embedded", ["V20"], "`members.handOver` takes a follower for the leader.", [
    COMPLETE,
    '(action === "add" && role === "follower")',
    'role === "follower"',
  ]),
  bug("421", "embedded", ["V20"], "A call of `members` that has begun its change reports `not-applied`.", [
    CALLS,
    'nodes.mayHaveChanged ? "unknown" : "not-applied"',
    '"not-applied"',
  ]),
  bug("422", "embedded", ["V20"], "`members.remove` leaves two voters without `allowFewer`.", [
    CALLS,
    "if (!allowFewer) throw",
    "if (!allowFewer && Number.isNaN(0)) throw",
  ]),
  bug("423", "embedded", ["V21"], "A call of `members` fails if a node is not the leader.", [
    COMPLETE,
    'if (error.code === "BAD_OPTION" && !hasBegun) throw error;',
    "if (!hasBegun) throw error;",
  ]),
  bug("424", "embedded", ["V21"], "`members.list` takes each node for a follower.", [
    "cluster/src/admin/members/member-reports.ts",
    '"waits to be added" : role;',
    '"waits to be added" : "follower";',
  ]),
];
