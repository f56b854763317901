/** The clients of the diary. They remember what they were told, and compare it with the final state (D12). */
import { QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import type { PeerMessage } from "@quorate/log";
import type { CallOptions } from "@quorate/machine";
import type { Sender } from "@quorate/paxos";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { isClientDenied } from "../workloads/workload.ts";
import {
  type Diary,
  type DiaryCommand,
  type DiaryEntry,
  diaryReducer,
  type Form,
  type Source,
  type Way,
} from "./diary.ts";
import type { StopChecker } from "./stop-checker.ts";

export const ROOMS: readonly string[] = ["a", "b", "c"];
export const WRITER_EVENTS: readonly string[] = [
  "call of a stopped machine refused",
  "acknowledged result lost within a stop",
  "transaction with an impure machine",
];

const PLAIN = diaryReducer();
const KEYED = keyed(PLAIN);

/** What a caller was told. */
interface Answer extends DiaryCommand {
  /** The result, or the verdict of the machine or of the log. */
  readonly told: DiaryEntry | "rejected" | "stopped";
  readonly sentMs: number;
}

export class Writers extends IgnoringObserver {
  /** What the commands of `step` read, and what they let depend on it. */
  flaw: { readonly way: Way; readonly source: Source } = { way: "answer", source: "nothing" };
  readonly #run: ScenarioRun;
  readonly #form: Form;
  readonly #checker: StopChecker;
  readonly #answers: Answer[] = [];
  /** When a node has last lost its disk, and its record of its results. */
  readonly #lostMs = { disk: -1, record: -1 };
  /** By node. */
  readonly #snapshotSentMs = new Map<number, number>();
  #wordCount = 0;

  constructor(run: ScenarioRun, cluster: VirtualCluster, form: Form, checker: StopChecker) {
    super();
    this.#run = run;
    this.#form = form;
    this.#checker = checker;
    cluster.observe(this);
  }

  override diskReplaced(): void {
    this.#lostMs.disk = this.#run.world.nowMs;
  }

  override diskDamaged(): void {
    this.#lostMs.disk = Infinity;
  }

  override powerLost(): void {
    this.#lostMs.record = this.#run.world.nowMs;
  }

  override messageSent(node: number, _sender: Sender, _to: readonly number[], { kind }: PeerMessage): void {
    if (kind === "snapshot-chunk") this.#snapshotSentMs.set(node, this.#run.world.nowMs);
  }

  /** Most commands are deterministic, so that the diary also runs between a difference and its discovery. */
  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const [way, source] = [this.flaw.way, random.below(3) === 0 ? this.flaw.source : "nothing"] as const;
    if (this.#form !== "rooms" || random.below(4) > 0)
      return (await this.write(client, way, source, options, random.pick(ROOMS))) === "";
    const commands = [this.#createCommand(way, source), this.#createCommand(way, "nothing")];
    const [one, other] = commands.map(() => client.keyed(KEYED).at(random.pick(ROOMS)));
    const code = await this.#record(commands, async () => {
      const outcome = await client.atomic().call(one!, commands[0]!).call(other!, commands[1]!).commit(options);
      if (!outcome.succeeded) throw new QuorateError("REFUSED", outcome.reason, { outcome: "not-applied" });
      this.#run.hit("transaction with an impure machine");
      return outcome.results;
    });
    return code === "";
  }

  /** Returns the code of its error; empty if it has succeeded. */
  write(
    client: VirtualClient,
    way: Way,
    source: Source,
    options: CallOptions,
    room: string = ROOMS[0]!,
  ): Promise<string> {
    const command = this.#createCommand(way, source);
    const diary = this.#form === "rooms" ? client.keyed(KEYED).at(room) : client.machine(PLAIN);
    return this.#record([command], async () => [await diary.call(command, options)]);
  }

  /** Needs equal replicas, on which the diary runs. */
  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    const entries = (await this.#readAll(client)).flatMap((diary) => diary.entries);
    const byWord = Map.groupBy(entries, ({ word }) => word);
    for (const [word, found] of byWord) if (found.length > 1) run.fail("V2", `"${word}" is in the diary twice`);
    for (const answer of this.#answers.splice(0)) {
      const [entry] = byWord.get(answer.word) ?? [];
      const { word, told } = answer;
      if (told === "stopped" && entry !== undefined) run.fail("D13", `"${word}" was refused by a stop, but is applied`);
      const revision = findRevisionInDoubt(answer, entry);
      if (revision === null) continue;
      const { stops } = this.#checker;
      if (stops.some(({ revisionFrom, revisionTo }) => revisionFrom <= revision && revision <= revisionTo))
        run.hit("acknowledged result lost within a stop");
      else if (!this.#isBeyondLimits(answer))
        run.fail(
          "D12",
          `the diary has ${JSON.stringify(entry)} after ${JSON.stringify(answer)}, with the stops ${JSON.stringify(stops)}`,
        );
    }
  }

  /** Must be called after all writers have ended, while the diary runs. */
  async verifySessions(client: VirtualClient): Promise<void> {
    await eventually(
      this.#run.world,
      "D13",
      async () => {
        const sessions = (await this.#readAll(client)).flatMap((diary) => diary.sessions);
        return sessions.length === 0 ? "" : `the diary has not learned that the sessions ${sessions.join()} have ended`;
      },
      { pollMs: 1_000 },
    );
  }

  #readAll(client: VirtualClient): Promise<Diary[]> {
    const diaries =
      this.#form === "rooms" ? ROOMS.map((room) => client.keyed(KEYED).at(room)) : [client.machine(PLAIN)];
    return Promise.all(diaries.map((diary) => diary.read(null, PATIENT)));
  }

  #createCommand(way: Way, source: Source): DiaryCommand {
    return { word: `word ${++this.#wordCount}`, way, source };
  }

  async #record(commands: readonly DiaryCommand[], call: () => Promise<readonly DiaryEntry[]>): Promise<string> {
    const sentMs = this.#run.world.nowMs;
    const tell = (told: (index: number) => Answer["told"]): void =>
      void this.#answers.push(...commands.map((command, index) => ({ ...command, told: told(index), sentMs })));
    try {
      const results = await call();
      tell((index) => results[index]!);
      return "";
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const { code, outcome } = error;
      const mayReject = commands.some(
        ({ way, source }) => (way === "check" || way === "refusal") && source !== "nothing",
      );
      if (code === "MACHINE_STOPPED") this.#run.hit("call of a stopped machine refused");
      if (code === "MACHINE_STOPPED" && outcome === "not-applied") tell(() => "stopped");
      if (code === "REFUSED" || code === "BAD_COMMAND") tell(() => "rejected");
      const isMistake = code === "MACHINE_FAULT" || (code === "BAD_COMMAND" && !mayReject) || code === "DENIED";
      if (isMistake && !isClientDenied(error)) throw error;
      return code;
    }
  }

  /** Whether the limits of the protocol allow that no stop covers this answer. */
  #isBeyondLimits({ sentMs, way, source }: Answer): boolean {
    if (sentMs <= Math.max(this.#lostMs.disk, this.#checker.overtakenMs)) return true;
    // A power loss may take the only record of what a process has computed.
    if (source === "process" && sentMs <= this.#lostMs.record) return true;
    // The state does not show whose results have counted. A snapshot may have given those of the answerer to a majority.
    return way === "result" && this.#snapshotSentMs.values().some((ms) => ms >= sentMs);
  }
}

/** Returns the revision of a command of which the final state says something else than its caller was told; otherwise null. */
function findRevisionInDoubt({ told, way, source }: Answer, entry: DiaryEntry | undefined): number | null {
  if (typeof told === "string") return entry?.revision ?? null;
  // Neither shows whether replicas have differed: a result without the mark, and one with a mark that all nodes may have read.
  const comparesMarks = way === "answer" || (way === "result" && source !== "process");
  return entry?.revision === told.revision && (told.mark === entry.mark || !comparesMarks) ? null : told.revision;
}
