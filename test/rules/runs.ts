import type { Removal } from "./removal.ts";

const CLIENT = { file: "packages/client/src/requests/requests.ts", test: "test/client/run.test.ts" };
const ARRIVAL_TEST = "test/net/server/arriving-runs.test.ts";
const ARRIVAL = { file: "packages/net/src/server/arriving-runs.ts", test: ARRIVAL_TEST };
const LEADER = "packages/log/src/replica/requests";
const LEADER_TEST = "test/log/replica/requests/pending-run.test.ts";

/** Removals of the conditions under which calls share a run. */
export const RUNS: readonly Removal[] = [
  {
    without: "a run stays open after its turn",
    ...CLIENT,
    anchor: "    this.#awaitsEndOfTurn = false;\n    this.#closeRuns();\n",
    replacement: "    this.#awaitsEndOfTurn = false;\n",
  },
  {
    without: "a call joins a run although the window of its session is full",
    ...CLIENT,
    anchor: "(!this.#hasCapacity(session) || isUrgent(machine, bytes))",
    replacement: "isUrgent(machine, bytes)",
  },
  {
    without: "a call in a run has no deadline",
    ...CLIENT,
    anchor: "  #expire(nowMs: number): void {\n    this.#detachAll();\n",
    replacement: "  #expire(nowMs: number): void {\n",
  },
  {
    without: "a retry overtakes a run that is in flight",
    ...CLIENT,
    anchor: "    if (run.stage !== null) this.#order.noteDetached(request);\n",
    replacement: "",
  },
  {
    without: "calls of different sessions share an item",
    file: "packages/net/src/codec/grouped-calls.ts",
    test: "test/net/codec/grouped-calls.test.ts",
    anchor: "    frame.session === first.session &&\n",
    replacement: "",
  },
  {
    without: "a node joins calls of different sessions",
    ...ARRIVAL,
    anchor: "    frame.session === last.session &&\n",
    replacement: "",
  },
  {
    without: "a node puts urgent calls into runs",
    ...ARRIVAL,
    anchor: " && !isUrgent(machine, command)",
    replacement: "",
  },
  {
    without: "the rest of a declined run passes the fence of a refused call",
    file: "packages/net/src/server/client-connection.ts",
    test: ARRIVAL_TEST,
    anchor: "isRefused ? this.#fences.check(frame) : null",
    replacement: "null",
  },
  {
    without: "a connection refuses a call before it has submitted the earlier calls of its run",
    file: "packages/net/src/server/client-connection.ts",
    test: ARRIVAL_TEST,
    anchor: "      this.#runs.submitAll();\n      return this.#refuse(",
    replacement: "      return this.#refuse(",
  },
  {
    without: "the parts of a proposed run count as never proposed",
    file: `${LEADER}/pending-run.ts`,
    test: LEADER_TEST,
    anchor: "isProposed: this.isProposed,",
    replacement: "isProposed: false,",
  },
  {
    without: "a reply joins those that were already delivered",
    file: `${LEADER}/pending-run.ts`,
    test: LEADER_TEST,
    anchor: "      if (this.#replies === replies) this.#replies = null;\n",
    replacement: "",
  },
  {
    without: "a run that is too large for a batch stays whole",
    file: `${LEADER}/batcher.ts`,
    test: LEADER_TEST,
    anchor: "(pending.isSplit || (!fits && count === 0))",
    replacement: "pending.isSplit",
  },
  {
    without: "a run passes the gate like a single command",
    file: `${LEADER}/command-gate.ts`,
    test: LEADER_TEST,
    anchor: "this.#hasRoom(aheadCount, aheadBytes, aheadMs)",
    replacement: "this.#hasRoom()",
  },
  {
    without: "a full disk admits a run by its last call",
    file: `${LEADER}/admission.ts`,
    test: "test/log/replica/requests/admission.test.ts",
    anchor: "    if (this.#fullDisk.findRefusal(this.#view.membership.members, last.request) !== null) return false;\n",
    replacement: "",
  },
].map(({ without, test, ...patch }) => ({ rule: 77, without, patches: [patch], test }));
