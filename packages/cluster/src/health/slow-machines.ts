import { nextBackoffMs } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import type { CallTracer, MachineWork } from "@quorate/machine";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { MachineMeter, type ProcessClocks, type Stall } from "./machine-meter.ts";

/** A stall is forgotten after this time. */
const REMEMBERED_MS = 600_000;
/** While a machine stays slow, the pause between two warnings doubles. */
const WARNING_PAUSE_MS_MIN = 60_000;
const WARNING_PAUSE_MS_MAX = 3_600_000;
/** A garbage collection uses CPU time too, and may hit any machine. So stalls must recur. */
const STALLS_MIN = 3;
/** Rare work may not recur in time, so one stall of this length is enough. */
const RARE_STALL_MS = 1_000;

const USE_MAP = "Keep large collections in a PersistentMap";
const DO_LESS = "Do less work in each call, and no synchronous I/O";

interface WorkKind {
  readonly words: string;
  readonly isRare: boolean;
  readonly reducerAdvice: string;
  readonly handWrittenAdvice: string;
}

const USUAL = { isRare: false, reducerAdvice: USE_MAP, handWrittenAdvice: DO_LESS };
const RARE = { ...USUAL, isRare: true };
const WORK_KINDS: Readonly<Record<MachineWork, WorkKind>> = {
  commands: { ...USUAL, words: "commands" },
  timers: { ...USUAL, words: "timers" },
  sessions: { ...USUAL, words: "sessionEnded" },
  queries: {
    ...USUAL,
    words: "queries or watches",
    reducerAdvice: `${USE_MAP}, read only a part, and follow it with watchQuery`,
  },
  snapshot: { ...RARE, words: "a snapshot or audit", handWrittenAdvice: "Yield its image lazily, in small records" },
  restore: {
    ...RARE,
    words: "a restore",
    handWrittenAdvice: "Yield its image lazily, in small records, and load each as it arrives",
  },
  upgrade: {
    ...RARE,
    words: "an upgrade",
    reducerAdvice: `${USE_MAP}, and convert entries when they are used`,
    handWrittenAdvice: "Convert entries when they are used",
  },
};

/** The stalls of one machine with one kind of work. */
interface StallHistory {
  /** The times of the last `STALLS_MIN` stalls. */
  stalledMs: readonly number[];
  warnedMs: number;
  /** The pause after the last warning. */
  pauseMs: number;
  notice: { readonly text: string; readonly atMs: number } | null;
}

type SlowMachinesContext = Pick<NodeContext, "clock" | "machines" | "warn">;

/** Names the application's machines that hold the event loop for long, in the log and in the status. */
export class SlowMachines implements NodePart {
  /** For all groups of the node. */
  readonly tracer: CallTracer | undefined;
  readonly #context: SlowMachinesContext;
  readonly #histories = new Map<string, StallHistory>();

  /** @param next - a tracer that must learn of all calls too. */
  constructor(context: SlowMachinesContext, clocks: ProcessClocks, next: CallTracer | undefined) {
    const { clock, machines } = context;
    const names = machines.map(({ name }) => name).filter((name) => !name.startsWith("quorate."));
    this.#context = context;
    this.tracer =
      names.length === 0
        ? next
        : new MachineMeter({ ...clocks, clock, names, next, onStall: (stall) => this.#add(stall) });
  }

  status(): StatusFields {
    const lines = [...this.#histories.values()].flatMap(({ notice }) =>
      notice !== null && this.#isRecent(notice.atMs) ? [notice.text] : [],
    );
    return lines.length === 0 ? {} : { slowMachines: lines.join("\n") };
  }

  #isRecent(atMs: number): boolean {
    return this.#context.clock.nowMs() - atMs < REMEMBERED_MS;
  }

  #add(stall: Stall): void {
    const nowMs = this.#context.clock.nowMs();
    const id = `${stall.machine}@${stall.work}`;
    const history = this.#histories.getOrInsert(id, { stalledMs: [], warnedMs: -Infinity, pauseMs: 0, notice: null });
    history.stalledMs = [...history.stalledMs.filter((atMs) => this.#isRecent(atMs)), nowMs].slice(-STALLS_MIN);
    const isEnoughAlone = WORK_KINDS[stall.work].isRare && stall.ms >= RARE_STALL_MS;
    if (history.stalledMs.length < STALLS_MIN && !isEnoughAlone) return;
    history.notice = { text: this.#describe(stall), atMs: nowMs };
    const quietMs = nowMs - history.warnedMs - history.pauseMs;
    if (quietMs < 0) return;
    history.pauseMs =
      quietMs > WARNING_PAUSE_MS_MAX ? WARNING_PAUSE_MS_MIN : nextBackoffMs(history.pauseMs, WARNING_PAUSE_MS_MAX);
    history.warnedMs = nowMs;
    this.#context.warn("machine-slow", history.notice.text);
  }

  #describe({ machine, work, ms, calls }: Stall): string {
    const { words, reducerAdvice, handWrittenAdvice } = WORK_KINDS[work];
    const isReducer = this.#context.machines.some((each) => each.name === machine && "reducer" in each);
    const commands = calls === 1 ? "one command" : `${calls} ${words}`;
    return (
      `machine "${machine}" held the event loop for ${Math.round(ms)} ms with ${work === "commands" ? commands : words}. ` +
      `${isReducer ? reducerAdvice : handWrittenAdvice}. See docs/guide/large-states.md`
    );
  }
}
