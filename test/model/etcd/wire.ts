/** Calls of etcd's API with plain messages: bytes are Latin-1 texts, and a header is its revision. */
import assert from "node:assert/strict";
import { type MethodName, METHODS } from "@quorate/etcd";
import { EtcdCall } from "../../../sim/src/world/etcd-calls.ts";
import type { VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Patience } from "../harness/patience.ts";
import type { Run } from "../harness/run.ts";
import { COMPACTED, DENIED, FUTURE, GUEST, LEASE_NOT_FOUND } from "./plain-etcd.ts";

export const GUEST_TOKEN = "the guest's token";
const GUEST_RIGHTS = { read: [GUEST.read], write: [GUEST.write], isAdmin: false, isCurrent: () => true };
const GUEST_SENDER = {
  token: GUEST_TOKEN,
  needsLeader: false,
  admit: (token: string) => (token === GUEST_TOKEN ? GUEST_RIGHTS : null),
};
const BYTES_FIELDS = ["key", "range_end", "value", "name"];
/** Clients recognize an error by its text and its gRPC status. */
const STATUSES = { [LEASE_NOT_FOUND]: 5, [DENIED]: 7, "lease already exists": 9, [COMPACTED]: 11, [FUTURE]: 11 };
const UNAVAILABLE = 14;
/** Stands for every error that leaves the outcome open. */
export const UNKNOWN = "unknown";

function convert(message, convertField) {
  if (Array.isArray(message)) return message.map((each) => convertField("", each) ?? convert(each, convertField));
  if (typeof message !== "object" || message === null) return message;
  const fields = Object.entries(message).filter(([name, value]) => value !== null || !name.startsWith("response_"));
  return Object.fromEntries(
    fields.map(([name, value]) => [name, convertField(name, value) ?? convert(value, convertField)]),
  );
}

const toWire = (name: string, value) =>
  BYTES_FIELDS.includes(name) ? Uint8Array.from(Buffer.from(value, "latin1")) : undefined;
const fromWire = (name: string, value) =>
  value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : name === "header" ? value?.revision : undefined;

export class Call {
  readonly node: VirtualNode;
  readonly process: object;
  readonly beganMs: number;
  /** Resolves with the text of the error, or with undefined. */
  readonly ended: Promise<string | undefined>;
  readonly real: EtcdCall<MethodName>;
  endedMs = Infinity;
  readonly #responses = [];

  constructor({ world, small }: Run, patience: Patience, node: VirtualNode, method: MethodName, isGuest: boolean) {
    const process = (this.process = node.process!);
    this.node = node;
    this.beganMs = world.nowMs;
    this.real = new EtcdCall(node, method, isGuest ? GUEST_SENDER : undefined);
    const died = new Promise((resolve) => process.whenEnded(() => resolve(UNKNOWN)));
    this.ended = Promise.race([this.real.ended, died]).then((error) => {
      this.endedMs = world.nowMs;
      if (error === null || error === UNKNOWN) return error ?? undefined;
      const text = error.message.replace("etcdserver: ", "");
      assert.equal(error.status, STATUSES[text] ?? error.status);
      // The port passes a replica's refusal of a read on to its client, as etcd does.
      const mayBeOverloaded = Object.keys(world.lowLimits).length > 0 || small?.hasRefusedSince(this.beganMs);
      if (text === "too many requests" && mayBeOverloaded) return UNKNOWN;
      if (error.status !== UNAVAILABLE) return text;
      assert.ok(text === "server stopped" || patience.wasTroubled(null, this.beganMs), `${method}: ${text}`);
      return UNKNOWN;
    });
  }

  get responses() {
    const fresh = this.real.responses.slice(this.#responses.length);
    this.#responses.push(...convert(fresh, fromWire));
    return this.#responses;
  }

  send(request): this {
    this.real.send(convert(request, toWire));
    return this;
  }
}

export class Wire {
  readonly #run: Run;
  readonly #patience: Patience;
  /** Has a member for each method, so that the test fails if one never succeeds. */
  readonly #succeeded;
  #callCount = 0;

  constructor(run: Run, patience: Patience) {
    this.#run = run;
    this.#patience = patience;
    // Only a node with real files can send a backup.
    const names = Object.keys(METHODS).filter((name) => name !== "Snapshot");
    this.#succeeded = run.cover("etcd", Object.fromEntries(names.map((name) => [name, () => name])));
  }

  /** The nodes take turns. */
  async open(method: MethodName, isGuest = false): Promise<Call> {
    const { world, cluster } = this.#run;
    const serving = () => cluster.nodes.filter(({ running }) => running?.hasStarted && running.node.etcd.face !== null);
    while (serving().length === 0) await world.sleep(20);
    const call = new Call(this.#run, this.#patience, serving()[this.#callCount++ % serving().length]!, method, isGuest);
    this.#run.spawn(call.ended);
    return call;
  }

  /** Makes a call that must not wait for others. */
  async ask(method: MethodName, request, isGuest = false) {
    const call = await this.open(method, isGuest);
    for (const each of [request].flat()) call.send(each);
    call.real.finish();
    this.#patience.expect(null, `an answer to ${method}`, () => call.endedMs < Infinity);
    const error = await call.ended;
    if (error === undefined) this.noteSuccess(method);
    return { call, error, response: call.responses[0] };
  }

  noteSuccess(method: MethodName): void {
    this.#succeeded[method]();
  }
}
