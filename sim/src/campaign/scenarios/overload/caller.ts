import { fromReducer } from "@quorate/machine";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, type Tried } from "../workloads/workload.ts";

type Note = readonly [caller: number, index: number, padding: string];

/** Lists the calls that it has applied. It drops their padding, so that its state stays small. */
export const ledger: ReturnType<typeof fromReducer<string, Note, null>> = fromReducer<string, Note, null>({
  name: "ledger",
  version: 1,
  initial: "",
  apply: (applied, [caller, index]) => [`${applied}${caller} ${index};`, null],
});

export interface Call {
  readonly beganMs: number;
  /** Infinity while it is open. */
  endedMs: number;
  /** Null while it is open. */
  outcome: Tried<unknown>["outcome"] | null;
  /** Whether it has ended before the random faults, which may delay any single command. */
  isOrdered: boolean;
}

/** A client with default options that calls the ledger, and records what it is told. */
export class Caller {
  readonly id: number;
  readonly name: string;
  readonly client: VirtualClient;
  /** In the order in which they began. */
  readonly calls: Call[] = [];
  /** What it has lost of its lock and its session; empty if nothing. */
  loss = "";
  readonly #run: ScenarioRun;
  readonly #padding: string;

  constructor(run: ScenarioRun, client: VirtualClient, id: number, kind: string, paddingBytes: number) {
    this.#run = run;
    this.client = client;
    this.id = id;
    this.name = `${kind} caller ${id}`;
    this.#padding = "x".repeat(paddingBytes);
  }

  /** Takes a lock, and writes a key that lives as long as its session. */
  async hold(): Promise<void> {
    const held = await this.client.lock.acquire(this.name, PATIENT);
    held.signal.addEventListener("abort", () => (this.loss ||= "its lock"));
    const { sessionEnded } = await this.client.kv.put(this.name, "", { ...PATIENT, ephemeral: true });
    sessionEnded!.addEventListener("abort", () => (this.loss ||= "its session"));
  }

  async call(): Promise<void> {
    const { world } = this.#run;
    const call: Call = { beganMs: world.nowMs, endedMs: Infinity, outcome: null, isOrdered: false };
    const index = this.calls.push(call) - 1;
    const { outcome } = await attempt(() => this.client.machine(ledger).call([this.id, index, this.#padding]));
    call.outcome = outcome;
    call.endedMs = world.nowMs;
    this.#run.countCall("overload", outcome === "ok");
  }

  /** Begins a call in the background, unless a fault has stopped the process. */
  begin(): void {
    if (this.client.process.isRunning) this.#run.spawn(this.call());
  }

  /** Compares the outcomes of its calls with the state of the ledger (V2, F4). */
  verify(state: string): void {
    const notes = state.split(";").filter((note) => note.startsWith(`${this.id} `));
    const counts = this.calls.map(() => 0);
    let latest = -1;
    for (const index of notes.map((note) => Number(note.split(" ")[1]))) {
      counts[index]! += 1;
      if (!this.calls[index]!.isOrdered) continue;
      if (index < latest) this.#run.fail("F4", `call ${index} of ${this.name} was applied after its call ${latest}`);
      latest = index;
    }
    for (const [index, { outcome }] of this.calls.entries()) {
      const allowed = outcome === "ok" ? [1] : outcome === "not-applied" ? [0] : [0, 1];
      if (!allowed.includes(counts[index]!))
        this.#run.fail(
          "V2",
          `call ${index} of ${this.name} ended as ${outcome}, but was applied ${counts[index]} times`,
        );
    }
  }
}
