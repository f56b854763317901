import { decodeWithMaps, encodeWithMaps } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { compose, encodeBatch, type MachineFault } from "@quorate/machine";
import type { MachineDefinition, ReducerMachineDefinition, Shape } from "@quorate/machine";
import { imageBytes, LogOfMachines, restored } from "./log-of-machines.ts";

export interface Setup {
  readonly isKeyed?: boolean;
  /** The version of "session" with which the log begins; by default the newest. */
  readonly logVersion?: number;
  /** Whether the machine is restored from its image before each step. */
  readonly restarts?: boolean;
}

/** A log with one reducer and one session. */
export class OneReducer {
  readonly log: LogOfMachines;
  readonly faults: MachineFault[] = [];
  readonly #name: string;
  readonly #setup: Setup;
  readonly #session: number;
  #number = 0;

  constructor(reducer: { readonly name: string }, setup: Setup = {}) {
    const definition = reducer as ReducerMachineDefinition<unknown, unknown, unknown>;
    const machine = (setup.isKeyed === true ? keyed(definition) : definition) as MachineDefinition<Shape>;
    const composite = compose([machine], { onFault: (fault) => this.faults.push(fault) });
    const { logVersion } = setup;
    if (logVersion !== undefined) {
      const beginning = [
        composite.activation("session", logVersion),
        composite.activation(machine.name, 1, logVersion),
      ];
      composite.step(encodeBatch(0, [], beginning), () => undefined);
    }
    this.log = new LogOfMachines(composite);
    this.#name = machine.name;
    this.#setup = setup;
    this.#session = this.log.open(3_600_000);
  }

  /** Returns the result, or the code and the reason of the error. */
  call(command: unknown, key = "room"): unknown {
    this.#restart();
    const encoded = encodeWithMaps(this.#setup.isKeyed === true ? [key, command] : command);
    const { error, bytes, reason } = this.log.call(
      this.#session,
      ++this.#number,
      this.#name,
      encoded,
      this.#number - 1,
    );
    return error === "" ? decodeWithMaps(bytes) : `${error}: ${reason}`;
  }

  read(key = "room"): unknown {
    if (this.#setup.isKeyed !== true) return decodeWithMaps(this.log.composite.query(this.#name, encodeWithMaps(null)));
    const query = encodeWithMaps({ kind: "ask", key, query: null });
    return (decodeWithMaps(this.log.composite.query(this.#name, query)) as { answer: unknown }).answer;
  }

  pass(ms: number): void {
    this.#restart();
    this.log.pass(ms);
  }

  image(): Uint8Array {
    return imageBytes(this.log.composite.image());
  }

  activate(machine: string, version: number): void {
    const { composite } = this.log;
    composite.step(encodeBatch(0, [], [composite.activation(machine, version)]), () => undefined);
  }

  #restart(): void {
    if (this.#setup.restarts === true) this.log.composite = restored(this.log.composite);
  }
}

/** A plain and a keyed machine. */
export const KINDS: readonly (readonly [string, Setup])[] = [
  ["plain", {}],
  ["keyed", { isKeyed: true }],
];
