/** Finds out whether the calls of the clients reach their machines. A simulation in which none does has tested nothing. */
import { QuorateError } from "@quorate/base";
import { PortTally } from "./port-tally.ts";
import { ReplyTally } from "./reply-tally.ts";
import { StatementTally } from "./statement-tally.ts";
import { TimerTally } from "./timer-tally.ts";
import type { WatchedCall } from "./watched-calls.ts";

interface Miss {
  readonly shape: string;
  readonly code: string;
  readonly message: string;
  readonly line: string;
  count: number;
}

const SHOWN_SHAPES_MAX = 5;

export class CallTally {
  readonly ports: PortTally = new PortTally();
  readonly replies: ReplyTally = new ReplyTally();
  /** The summary leaves these out, because they meet no faults. */
  readonly repliesToInvariants: ReplyTally = new ReplyTally();
  readonly statements: StatementTally = new StatementTally();
  readonly timers: TimerTally = new TimerTally();
  /** The shapes of the calls that a machine has answered, if only by a refusal. */
  readonly #answered = new Set<string>();
  /** By shape and code. */
  readonly #misses = new Map<string, Miss>();

  noteResult({ shape, isWrite, isOptional }: WatchedCall, result: unknown): void {
    // Closing a connection, or ending a watch, succeeds without a cluster.
    const isEnd = result === undefined || (result as { readonly done?: unknown } | null)?.done === true;
    if (isWrite || isOptional || !isEnd) this.#answered.add(shape);
  }

  noteError({ shape, site }: WatchedCall, error: unknown): void {
    // Any other error comes from a function of the user.
    if (!(error instanceof QuorateError) || error.outcome === "applied" || isAnswer(error)) this.#answered.add(shape);
    else if (error.outcome === "not-applied")
      this.#addMiss({ shape, code: error.code, message: error.message, line: site.line, count: 1 });
  }

  add(other: CallTally): void {
    this.ports.add(other.ports);
    this.replies.add(other.replies);
    this.repliesToInvariants.add(other.repliesToInvariants);
    this.statements.add(other.statements);
    this.timers.add(other.timers);
    for (const shape of other.#answered) this.#answered.add(shape);
    for (const miss of other.#misses.values()) this.#addMiss(miss);
  }

  /** Returns null unless all calls, all connections, all statements or all requests have failed. */
  describeTotalMiss(): string | null {
    const [usual] = this.#findUnanswered();
    if (usual === undefined || this.#answered.size > 0)
      return (
        this.ports.describeTotalMiss() ??
        this.statements.describeTotalMiss() ??
        (this.repliesToInvariants.hasSuccess ? null : this.replies.describeTotalMiss())
      );
    const hint = usual.code === "UNKNOWN_MACHINE" ? " Pass it to simulate in the option machines or app." : "";
    return `no call has reached its machine, so nothing was tested. The usual error is ${showMiss(usual)}: ${usual.message}${hint}`;
  }

  /** Names the kinds of call that have always failed, each with its usual error. */
  listUnanswered(): readonly string[] {
    const usual = this.#findUnanswered().filter(
      ({ shape }, index, all) => all.findIndex((other) => other.shape === shape) === index,
    );
    return usual.slice(0, SHOWN_SHAPES_MAX).map(showMiss);
  }

  #findUnanswered(): Miss[] {
    const misses = [...this.#misses.values()].filter(({ shape }) => !this.#answered.has(shape));
    return misses.sort((one, other) => other.count - one.count);
  }

  #addMiss(miss: Miss): void {
    const key = `${miss.shape} ${miss.code}`;
    const known = this.#misses.get(key);
    if (known === undefined) this.#misses.set(key, { ...miss });
    else known.count += miss.count;
  }
}

function isAnswer({ code, detail, reason }: QuorateError): boolean {
  const isLockBusy = reason === "lock-busy" || reason === "lock-held-by-self";
  return isLockBusy || "refusal" in detail || ["REFUSED", "MACHINE_FAULT", "TRIMMED", "COMPACTED"].includes(code);
}

function showMiss({ shape, code, line }: Miss): string {
  return `${code} from ${shape}${line === "" ? "" : ` (${line})`}`;
}
