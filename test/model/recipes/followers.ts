/** `announce`, `discover` and `liveConfig`: what follows the store soon agrees with it, and is silent once closed. */
import assert from "node:assert/strict";
import { announce, discover, liveConfig } from "../../../packages/sdk/src/recipes/index.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import { type Scene, SESSION_TTL_MS } from "./scene.ts";

const CONFIG_KEY = "config";
const DEFAULT = 0;
const INVALID = "invalid";

interface Closable {
  readonly client: VirtualClient;
  real?: { readonly ended: AbortSignal; close(): Promise<void> } & AsyncDisposable;
  state: "starting" | "open" | "closing" | "closed";
}

export class Followers {
  readonly #scene: Scene;
  readonly #all: Closable[] = [];
  readonly #announcements: (Closable & { service: string; address: string })[] = [];
  /** What the check makes of each document, in the order of the writes. The last one may be under way. */
  readonly #documents: (number | typeof INVALID)[] = [DEFAULT];
  readonly #diedAtMs = new Map<VirtualClient, number>();
  #writing: Promise<unknown> = Promise.resolve();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async announce(client: VirtualClient, service: string, address: string): Promise<void> {
    const own = { client, service, address, state: "starting" as const };
    this.#announcements.push(own);
    await this.#start(own, "Announcement", this.#scene.unlessShaken(client, announce(client, service, address)));
  }

  async discover(client: VirtualClient, service: string): Promise<void> {
    const own: Closable = { client, state: "starting" };
    const ofService = () => this.#announcements.filter((each) => each.service === service);
    let told: readonly string[] | undefined;
    const onChange = (addresses: readonly string[]) => {
      assert.notEqual(own.state, "closed");
      const mayHaveGone = (each) =>
        each.state === "closing" || each.state === "closed" || this.#scene.isShaken(each.client, 0);
      for (const gone of told?.filter((address) => !addresses.includes(address)) ?? [])
        assert.ok(
          ofService().some((each) => each.address === gone && mayHaveGone(each)),
          `${gone} disappears`,
        );
      const isOfDead = (each) =>
        !each.client.process.isAlive && told?.includes(each.address) && !addresses.includes(each.address);
      if (ofService().some(isOfDead)) this.#scene.run.hit("the address of a dead process disappears");
      told = addresses;
    };
    const found = await this.#start(own, "DiscoveredService", discover(client, service, { onChange }));
    const agrees = () => {
      const { addresses } = found;
      assert.deepEqual(addresses, told ?? addresses);
      assert.ok(addresses.length === 0 ? found.pick() === undefined : addresses.includes(found.pick()));
      assert.deepEqual(addresses, [...new Set<string>(addresses)].sort());
      const isShaken = (each) => each.client.process.isAlive && this.#scene.isShaken(each.client);
      const must = ofService().filter(
        (each) => each.state === "open" && each.client.process.isAlive && !isShaken(each),
      );
      const may = ofService()
        .filter((each) => each.state !== "closed" || isShaken(each))
        .filter((each) => !this.#isLongDead(each.client));
      return (
        must.every(({ address }) => addresses.includes(address)) &&
        addresses.every((address) => may.some((each) => each.address === address))
      );
    };
    this.#scene.patience.keep(client, `the addresses of ${service}`, () => own.state !== "open" || agrees());
  }

  vanished(client: VirtualClient): void {
    this.#diedAtMs.set(client, this.#scene.nowMs);
  }

  #isLongDead(client: VirtualClient): boolean {
    const calmSinceMs = this.#scene.nowMs - SESSION_TTL_MS;
    return this.#diedAtMs.get(client)! < calmSinceMs && !this.#scene.patience.wasTroubled(null, calmSinceMs);
  }

  writeConfig(kind: "valid" | "refused" | "no JSON" | "absent" | "neighbour"): Promise<unknown> {
    const { kv } = this.#scene.admin;
    const write = () => {
      const number = this.#documents.length;
      if (kind === "neighbour") return kv.put(`${CONFIG_KEY}/other`, "-1");
      this.#documents.push(kind === "valid" ? number : kind === "absent" ? DEFAULT : INVALID);
      return kind === "absent"
        ? kv.delete(CONFIG_KEY)
        : kv.put(CONFIG_KEY, { valid: `${number}`, refused: "null" }[kind] ?? "{");
    };
    return (this.#writing = this.#writing.then(write));
  }

  async followConfig(client: VirtualClient): Promise<void> {
    const own: Closable = { client, state: "starting" };
    const check = (document: unknown = DEFAULT) => document ?? assert.fail("the check refuses null");
    let position = Math.max(0, this.#documents.length - 2);
    let [current, isInvalid] = [undefined, false];
    const see = (document) => {
      assert.notEqual(own.state, "closed");
      position = this.#documents.indexOf(document, position);
      assert.ok(position >= 0, `the configuration goes back to ${document}`);
      isInvalid = document === INVALID;
    };
    const onChange = (next, previous) => {
      assert.equal(previous, current ?? previous);
      if (isInvalid) this.#scene.run.hit("a valid configuration follows an invalid one");
      see((current = next));
    };
    const onInvalid = ({ code, message }) => {
      assert.match(`${code}: ${message}`, /^BAD_OPTION: the configuration in the key config is invalid: ./u);
      see(INVALID);
    };
    const starting = liveConfig(client, CONFIG_KEY, check, { onChange, onInvalid });
    const config = await this.#start(own, "LiveConfig", starting.catch(onInvalid));
    if (config === undefined) return;
    if (current === undefined && !isInvalid) see(config.current);
    current ??= config.current;
    const agrees = () => {
      assert.equal(config.current, current);
      return this.#documents.at(-1) === (isInvalid ? INVALID : current);
    };
    this.#scene.patience.keep(client, "the latest configuration", () => own.state !== "open" || agrees());
  }

  async #start(own: Closable, type: string, starting: Promise<object | undefined>) {
    const real = await starting;
    if (real === undefined) return void (own.state = "closed");
    this.#all.push(Object.assign(own, { real: this.#scene.run.cover(type, real, ["start"]), state: "open" }));
    return own.real;
  }

  async close(client: VirtualClient, choice: number, disposes: boolean): Promise<void> {
    const open = this.#all.filter((each) => each.client === client && each.state === "open");
    const own = open[choice % open.length];
    if (own === undefined) return;
    assert.ok(!own.real!.ended.aborted, own.real!.ended.reason);
    own.state = "closing";
    await this.#scene.unlessShaken(client, disposes ? own.real![Symbol.asyncDispose]() : own.real!.close());
    own.state = "closed";
    assert.equal(own.real!.ended.reason?.code, "CLOSED");
  }

  async end(): Promise<void> {
    for (const [index, { client }] of this.#all.entries())
      if (client.process.isAlive) await this.close(client, 0, index % 2 === 0);
  }
}
