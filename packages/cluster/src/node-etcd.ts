import { checkBoolean, checkText, checkTuple, tupleCodec } from "@quorate/base";
import { pause, type StatusFields } from "@quorate/client";
import { EtcdFace, type NodeFacts } from "@quorate/etcd";
import type { Host, Replica } from "@quorate/log";
import type { AssembleNodeOptions } from "./node-options.ts";
import { unlessBug } from "./runtime/bugs.ts";
import type { Duty } from "./runtime/duty.ts";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";
import type { AnswerTopic } from "./runtime/node-requests.ts";
import { OwnClient } from "./runtime/own-client.ts";

const TOPIC = "etcd";
const factsCodec = tupleCodec(checkTuple(checkText(4_096), checkBoolean));
const KEEP_UP_MS = 500;
/** A silent node must not make the list of members outlast the patience of clients. */
const ANSWER_MS = 400;

/** Runs etcd's API on a node that has `etcdUrl`. All nodes answer the questions of such a node. */
export class NodeEtcd implements NodePart {
  readonly topics: Readonly<Record<string, AnswerTopic>> = { [TOPIC]: () => factsCodec.encode(this.#ownFacts()) };
  /** Null until the node serves. */
  face: EtcdFace | null = null;
  readonly #context: NodeContext;
  readonly #options: Pick<AssembleNodeOptions, "etcdUrl" | "peers" | "hostLimits">;
  /** With a session of its own, so that a flood of calls does not hold up the node's duties. */
  readonly #client: OwnClient;
  readonly #urls = new Map<number, string>();
  #host: Host | null = null;
  #duties: readonly Duty[] = [];

  constructor(context: NodeContext, options: AssembleNodeOptions) {
    this.#context = context;
    this.#options = options;
    this.#client = new OwnClient(context.clock, context.connect);
  }

  start(host: Host, replica: Replica): void {
    this.#host = host;
    if (this.#options.etcdUrl === undefined) return;
    const { node, clock, bugs, duty } = this.#context;
    const face = (this.face = new EtcdFace({
      node,
      clock,
      replica,
      clusterId: host.timelines!.clusterId,
      call: (machine, command, options) => this.#client.use(({ client }) => client.call(machine, command, options)),
      triage: (error) => bugs.triage("etcd's API", error),
      describeNode: (other) => this.#describe(other),
    }));
    const backoff = { firstMs: 100, mostMs: KEEP_UP_MS };
    this.#duties = [
      duty("etcd's API", { round: () => face.keepUp().then(() => KEEP_UP_MS), backoff }),
      duty("etcd's streams", { round: () => face.checkStreams().then(() => KEEP_UP_MS), backoff }),
    ];
    for (const each of this.#duties) each.start();
  }

  status(): StatusFields {
    return this.face === null ? {} : { etcd: this.#options.etcdUrl!(), etcdProblem: this.#duties[0]!.problem };
  }

  /** Gives the writes that are under way some time, so that their clients learn the outcome. */
  async handOver(): Promise<void> {
    for (const each of this.#duties) void each.stop();
    this.face?.close();
    const { clock } = this.#context;
    for (const endMs = clock.nowMs() + ANSWER_MS; this.face !== null && clock.nowMs() < endMs;) {
      await pause(clock, 10);
      if (!this.#client.isInUse) break;
    }
  }

  close(): Promise<void> {
    this.face?.close();
    void this.#client.close();
    return Promise.resolve();
  }

  #ownFacts(): readonly [url: string, isFull: boolean] {
    const { etcdUrl, hostLimits } = this.#options;
    return [etcdUrl?.() ?? "", this.#host?.status().diskFull === true || hostLimits.isMemoryFull?.() === true];
  }

  /** A node that does not answer keeps its last URL. */
  async #describe(node: number): Promise<NodeFacts> {
    const facts = node === this.#context.node ? this.#ownFacts() : await this.#within(this.#ask(node));
    const [url, isFull] = facts ?? [this.#urls.get(node) ?? "", false];
    return { peerUrl: this.#options.peers.endpoints.get(node) ?? "", url, isFull };
  }

  async #ask(node: number): Promise<readonly [url: string, isFull: boolean] | null> {
    const answer = await this.#context.ask(node, TOPIC, new Uint8Array(0)).catch(unlessBug);
    if (!(answer instanceof Uint8Array)) return null;
    const facts = factsCodec.decode(answer);
    this.#urls.set(node, facts[0]);
    return facts;
  }

  #within<T>(work: Promise<T>): Promise<T | null> {
    return new Promise((resolve, reject) => {
      void work.then(resolve, reject).finally(this.#context.clock.after(ANSWER_MS, () => resolve(null)));
    });
  }
}
