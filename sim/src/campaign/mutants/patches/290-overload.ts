import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

export const overloadBugs: readonly Mutant[] = [
  bug("290", "overload", ["K12"], "A renewal waits behind the calls of its client.", [
    "client/src/requests/requests.ts",
    'const mayOvertake = content.kind === "call" && isUrgent(content.machine, content.bytes);',
    "const mayOvertake = false;",
  ]),
  bug("291", "overload", ["K13"], "The sessions at a leader share one queue.", [
    "log/src/replica/requests/command-gate.ts",
    "isSurplus ? -1 - session : (lane ?? session)",
    "0",
  ]),
  bug("292", "overload", ["K14", "K15"], "A client never sheds its backlog.", [
    "client/src/requests/request-queue.ts",
    "return isLate || (!isPolite && this.#shedding.sheds(timeoutMs, waitedMs, nowMs));",
    "return false;",
  ]),
  bug("293", "overload", ["K12", "K13", "K14", "K15"], "A client has no window.", [
    "client/src/requests/request-queue.ts",
    "place!.ticket = this.#window.send(1, content.bytes.length, nowMs, allowanceMs);",
    "place!.ticket = this.#window.send(0, 0, nowMs, allowanceMs);",
  ]),
  bug("294", "overload", ["K12", "K13"], "A leader has no window.", [
    "log/src/replica/requests/command-gate.ts",
    "if (!this.#window.hasRoom(count, bytes)) return false;",
    "",
  ]),
  bug("295", "overload", ["K14"], "A waiter stays in the queue of a lock until its deadline.", [
    "lock/src/client/acquire.ts",
    "firstGrant === null && timeoutMs > 0 ?",
    "firstGrant === null && timeoutMs < 0 ?",
  ]),
  bug("297", "overload", ["K12", "K13", "K14"], "The budget of reads counts only the bytes of their answers.", [
    "log/src/host/read-scheduler.ts",
    "this.#budgetMs -= tookMs + estimateAnswerMs(bytes);",
    "this.#budgetMs -= estimateAnswerMs(bytes);",
  ]),
  bug("298", "overload", ["K13"], "The reads of all clients share one queue.", [
    "log/src/replica/requests/reads.ts",
    "turns.add(callerOf(read.query),",
    'turns.add("",',
  ]),
];
