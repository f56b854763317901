import { connect, type KeyedClient, type Quorate } from "quorate";
import { groupOf, initialGroupMap } from "@quorate/ranges";
import { Load, pause } from "../packages/cli/src/tools/bench/load.ts";
import { keyedValues } from "./keyed-values.ts";

const CALLERS = 256;
/**
 * Number of callers that write or read all keys. It is higher than `CALLERS`, because a group
 * handles many calls together with less processor time for each.
 */
const FILLERS = 2_048;
const CONNECTIONS = 8;
/** Milliseconds under load before a measurement. In this time, Node compiles the hot code. */
const WARM_UP_MS = 5_000;
/** Calls have no time limit, so the client repeats each one until it is applied. */
const NO_LIMIT = { timeoutMs: 0 };

/**
 * Writes values of the machine `keyedValues`, and checks at the end that none is lost. Each value
 * begins with its number. All values of a key come from one caller, so the numbers of a key rise.
 */
export class KeyedWriter {
  /** Number of keys: the same number for each caller. */
  readonly keys: number;
  /** The longest time that a write has taken. */
  slowestMs = 0;
  readonly #valueBytes: number;
  readonly #clients: readonly Quorate[];
  readonly #machines: readonly KeyedClient<string, string, null, null, string>[];
  /** By key: the number of the last value that was sent. */
  readonly #sent: Uint32Array;
  /** By key: the number of the last value that was acknowledged. */
  readonly #acknowledged: Uint32Array;

  /**
   * @param keys - is rounded up to a multiple of 256.
   * @param valueBytes - is at least the length of the number.
   */
  constructor(endpoints: readonly string[], keys: number, valueBytes: number) {
    this.keys = Math.ceil(keys / CALLERS) * CALLERS;
    this.#valueBytes = valueBytes;
    this.#clients = Array.from({ length: CONNECTIONS }, () => connect(endpoints));
    this.#machines = this.#clients.map((client) => client.keyed(keyedValues));
    this.#sent = new Uint32Array(this.keys);
    this.#acknowledged = new Uint32Array(this.keys);
  }

  /** Writes every key `times` times. */
  async writeAll(times: number): Promise<void> {
    for (let time = 0; time < times; time++) await this.#eachKey((key) => this.#write(key));
  }

  /**
   * Starts callers that write until the load is stopped.
   *
   * @param callsPerSecond - the rate of all callers together. By default, they write as fast as they
   * can.
   */
  start(callsPerSecond = Infinity): Load {
    const write = (caller: number, index: number): Promise<void> => this.#write((caller + index * CALLERS) % this.keys);
    return new Load(CALLERS, write, (1_000 * CALLERS) / callsPerSecond);
  }

  /** Measures how many calls per second the cluster can answer at most. */
  async measureHighestRate(seconds: number): Promise<number> {
    const load = this.start();
    await pause(WARM_UP_MS);
    const measured = await load.measure(seconds * 1_000);
    await load.stop();
    return Math.round(measured.count / measured.seconds);
  }

  /** Returns how many keys lack their last acknowledged value. No load may run. */
  async countLost(): Promise<number> {
    let lost = 0;
    await this.#eachKey(async (key) => {
      const value = await this.#machineOf(key).at(`key-${key}`).read(null, NO_LIMIT);
      const number = Number(value.split(" ", 1)[0]);
      if (number < this.#acknowledged[key]! || number > this.#sent[key]!) lost += 1;
    });
    return lost;
  }

  /**
   * Returns the size of all values in each group, in bytes.
   *
   * @param groups - the number of groups with which the cluster was started.
   */
  bytesByGroup(groups: number): ReadonlyMap<number, number> {
    const map = initialGroupMap(1, groups, []);
    const bytes = new Map<number, number>();
    for (let key = 0; key < this.keys; key++) {
      const group = groupOf(map, keyedValues.name, `key-${key}`);
      bytes.set(group, (bytes.get(group) ?? 0) + this.#valueBytes);
    }
    return bytes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  /** Calls `work` for each key, for many keys at the same time. */
  async #eachKey(work: (key: number) => Promise<void>): Promise<void> {
    const fill = async (first: number): Promise<void> => {
      for (let key = first; key < this.keys; key += FILLERS) await work(key);
    };
    await Promise.all(Array.from({ length: FILLERS }, (_, first) => fill(first)));
  }

  #machineOf(key: number): KeyedClient<string, string, null, null, string> {
    return this.#machines[key % CONNECTIONS]!;
  }

  async #write(key: number): Promise<void> {
    const number = this.#sent[key]! + 1;
    this.#sent[key] = number;
    const value = `${number} `.padEnd(this.#valueBytes, "x");
    const sentMs = performance.now();
    await this.#machineOf(key).at(`key-${key}`).call(value, NO_LIMIT);
    this.slowestMs = Math.max(this.slowestMs, performance.now() - sentMs);
    this.#acknowledged[key] = number;
  }
}
