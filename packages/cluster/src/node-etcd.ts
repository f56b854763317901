import { checkBoolean, checkText, checkTuple, QuorateError, tupleCodec } from "@quorate/base";
import { pause, type StatusFields } from "@quorate/client";
import { EtcdFace, type NodeFacts } from "@quorate/etcd";
import type { Host, Replica } from "@quorate/log";
import { MemberUrls, URLS_TOPIC } from "./member-urls.ts";
import type { AssembleNodeOptions } from "./node-options.ts";
import { showUsage } from "./overload-status.ts";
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
/** After a restart, the first attempt to reach a node may be lost, which shows only after a second. */
const MEET_MS = 2_000;

/** Runs etcd's API on a node that has `etcdUrl`. All nodes answer the questions of such a node. */
export class NodeEtcd implements NodePart {
  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [TOPIC]: () => this.#answerFacts(),
    [URLS_TOPIC]: (content) => this.#urls.answer(content),
  };
  /** Null until the node serves. */
  face: EtcdFace | null = null;
  readonly #context: NodeContext;
  readonly #options: Pick<AssembleNodeOptions, "etcdUrl" | "peers" | "hostLimits">;
  /** With a session of its own, so that a flood of calls does not hold up the node's duties. */
  readonly #client: OwnClient;
  readonly #urls: MemberUrls;
  #host: Host | null = null;
  #duties: readonly Duty[] = [];
  #meeting: Duty | null = null;
  #startMs = 0;

  constructor(context: NodeContext, options: AssembleNodeOptions) {
    this.#context = context;
    this.#options = options;
    this.#client = new OwnClient(context.clock, context.connect);
    this.#urls = new MemberUrls(context, () => this.#ownUrl());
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
    const pace = { backoff: { firstMs: 100, mostMs: KEEP_UP_MS }, isPeriodic: true };
    this.#startMs = clock.nowMs();
    const meet = (): Promise<void> => this.#urls.meetMembers((other) => this.#isLinked(other));
    this.#meeting = duty("etcd's members", { round: () => meet().then(() => KEEP_UP_MS), ...pace });
    this.#duties = [
      duty("etcd's API", { round: () => face.keepUp().then(() => KEEP_UP_MS), ...pace }),
      duty("etcd's streams", { round: () => face.checkStreams().then(() => KEEP_UP_MS), ...pace }),
      this.#meeting,
    ];
    for (const each of this.#duties) each.start();
  }

  status(): StatusFields {
    if (this.face === null) return {};
    const { reads, writes } = this.face.intakes;
    const slower = reads.delayMs > writes.delayMs ? reads : writes;
    const busiestEtcdClients = showUsage(slower.findBusiest(3), String);
    return {
      etcd: this.#options.etcdUrl!(),
      etcdProblem: this.#duties[0]!.problem,
      etcdQueueMs: Math.round(slower.delayMs),
      ...(busiestEtcdClients === "" ? {} : { busiestEtcdClients }),
    };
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

  /** Null until the node listens. */
  #ownUrl(): string | null {
    const { etcdUrl } = this.#options;
    if (etcdUrl === undefined) return "";
    return etcdUrl() === "" ? null : etcdUrl();
  }

  #answerFacts(): Uint8Array {
    // An empty URL would replace the one that the asker remembers.
    if (this.#ownUrl() === null)
      throw new QuorateError("NO_REPLICA", `node ${this.#context.node} is starting: ask again`, {
        outcome: "not-applied",
      });
    return factsCodec.encode(this.#ownFacts());
  }

  #ownFacts(): readonly [url: string, isFull: boolean] {
    const { etcdUrl, hostLimits } = this.#options;
    return [etcdUrl?.() ?? "", this.#host?.status().diskFull === true || hostLimits.isMemoryFull?.() === true];
  }

  /** A node that does not answer keeps its last URL. */
  async #describe(node: number): Promise<NodeFacts> {
    const facts = node === this.#context.node ? this.#ownFacts() : await this.#within(this.#ask(node));
    if (facts === null) await this.#awaitUrl(node);
    const [url, isFull] = facts ?? [this.#urls.get(node) ?? "", false];
    return { peerUrl: this.#options.peers.endpoints.get(node) ?? "", url, isFull };
  }

  /** Waits for an unknown URL, as long as a member that may know it can be expected to answer. */
  async #awaitUrl(node: number): Promise<void> {
    const { clock, signal } = this.#context;
    const mayAnswer = (other: number): boolean => clock.nowMs() < this.#startMs + MEET_MS || this.#isLinked(other);
    const endMs = clock.nowMs() + MEET_MS;
    while (this.#urls.get(node) === undefined && this.#urls.strangers.some(mayAnswer)) {
      if (clock.nowMs() >= endMs || signal.aborted) return;
      this.#meeting?.wake();
      await pause(clock, 50, signal);
    }
  }

  #isLinked(node: number): boolean {
    return this.#options.peers.status().some((peer) => peer.node === node && peer.state === "open");
  }

  async #ask(node: number): Promise<readonly [url: string, isFull: boolean] | null> {
    // The request would be lost, and would hold up all others to that node for a second.
    if (!this.#isLinked(node)) return null;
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
