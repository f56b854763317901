/**
 * A node's part in stopped machines (docs/internals/protocol-stops.md): it reports them, lets operators query them, and
 * passes an operator's resume to the replica.
 *
 * Invariant: a query at `stoppedAddress` is answered only from the state with which the machine would resume. A node that
 * has another one forwards the query, because clients look only for leaders, and the keeper may be a follower.
 */
import { QuorateError } from "@quorate/base";
import { REVISION_QUERY, type StatusFields } from "@quorate/client";
import type { Done, GroupReplica, Replica, ReplicaState } from "@quorate/log";
import {
  describeGroupStop,
  type GroupStop,
  machineOfStoppedAddress,
  NO_KEEPER,
  type Reply,
  SESSION_MACHINE,
  stoppedAddress,
} from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { promiseOf } from "../runtime/promise-of.ts";
import { type ForwardedQuery, type ResumeRequest, STOP_TOPICS, stopCodecs, STOPS_ADDRESS } from "./messages.ts";

/** A field of a status is cut at 8,192 characters. */
const LINES_MAX = 10;

export class NodeStops implements NodePart {
  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [STOP_TOPICS.resume]: async (content) => {
      await this.#resume(decodeContent(stopCodecs.resume, content));
      return new Uint8Array(0);
    },
    [STOP_TOPICS.query]: async (content) => {
      const { group, machine, query } = decodeContent(stopCodecs.query, content);
      const replica = this.#requireReplica(group);
      const reply = await promiseOf<Reply>((done) =>
        replica.read("linearizable", 0, stoppedAddress(machine), query, done),
      );
      requireCountingState(replica, this.#context.node, machine);
      return stopCodecs.reply.encode(reply);
    },
  };
  readonly #context: NodeContext;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** Each node names the machines. Only leaders describe the stops, so that each appears once in `quorate status`. */
  status(): StatusFields {
    const { node, replicas } = this.#context;
    const states = replicas().map((replica) => replica.state());
    const machines = new Set(states.flatMap(listStops).map(({ machine }) => machine));
    const stops = states.filter(({ leader }) => leader === node || leader === 0).flatMap(listStops);
    const doubting = states.filter(({ isInDoubt, keeper }) => isInDoubt === true && keeper !== NO_KEEPER);
    const lines = stops.slice(0, LINES_MAX).map(describeGroupStop);
    if (stops.length > LINES_MAX)
      lines.push(`node ${node} knows of ${stops.length - LINES_MAX} more stops. See: quorate machine list`);
    if (doubting.length > 0)
      lines.push(
        `node ${node} has another state of a machine than its peers in group ${doubting.map(({ group }) => group).join(", ")}. It takes no checkpoints there until it has their snapshot`,
      );
    return {
      ...(machines.size > 0 && { stoppedMachines: [...machines].sort().join("\n") }),
      ...(lines.length > 0 && { stopProblems: lines.join("\n") }),
    };
  }

  serve(replica: Replica, served: ServedReplica): ServedReplica {
    const read: ServedReplica["read"] = (level, minRevision, address, query, done) => {
      if (address === STOPS_ADDRESS)
        return served.read(level, minRevision, SESSION_MACHINE, REVISION_QUERY, (error, reply) =>
          done(error, error === null ? { ...reply, bytes: encodeReport(replica.state()) } : reply),
        );
      const machine = machineOfStoppedAddress(address);
      if (machine === null) return served.read(level, minRevision, address, query, done);
      served.read(level, minRevision, address, query, (error, reply) => {
        const holder = findSource(replica as GroupReplica, this.#context.node, machine);
        if (holder === this.#context.node) done(error, reply);
        else this.#forward(holder, { group: replica.group, machine, query }, done);
      });
    };
    return { ...served, read };
  }

  #forward(holder: number, request: ForwardedQuery, done: Done<Reply>): void {
    const { node, ask, bugs } = this.#context;
    if (holder === 0) return done(otherState(node, request.machine, holder), undefined as never);
    ask(holder, STOP_TOPICS.query, stopCodecs.query.encode(request))
      .then((bytes) => stopCodecs.reply.decode(bytes))
      .then(
        (reply) => done(null, reply),
        (error: unknown) => done(bugs.triage("query of a stopped machine", error), undefined as never),
      );
  }

  async #resume({ group, machine, acceptsLoss }: ResumeRequest): Promise<void> {
    const replica = this.#requireReplica(group);
    const stop = listStops(replica.state()).find((each) => each.machine === machine);
    if (stop !== undefined && !acceptsLoss) requireNoLoss([stop]);
    await promiseOf<void>((done) => replica.resumeMachine(machine, done));
  }

  #requireReplica(group: number): GroupReplica {
    const replica = this.#context.replicas().find((each) => each.group === group);
    if (replica !== undefined) return replica as GroupReplica;
    const message = `node ${this.#context.node} has no replica of group ${group}`;
    throw new QuorateError("NO_LEADER", message, { outcome: "not-applied" });
  }
}

export function listStops({ group, stops = [], keeper = null }: ReplicaState): readonly GroupStop[] {
  return stops.map((stop) => ({ group, ...stop, keeper }));
}

function encodeReport(state: ReplicaState): Uint8Array {
  return stopCodecs.report.encode({ leader: state.leader, stops: listStops(state) });
}

/** Returns the node that may show `machine` to an operator; 0 if none is known. */
function findSource(replica: GroupReplica, node: number, machine: string): number {
  const composite = replica.applied.find();
  if (composite instanceof QuorateError) return 0;
  const { stops } = composite;
  const isDisputed = stops !== undefined && (stops.find(machine) !== null || stops.doubted.includes(machine));
  return isDisputed ? replica.applied.findHolder() : node;
}

/** @throws QuorateError `TOO_STALE` if this replica's state of `machine` may differ from the one that counts. */
export function requireCountingState(replica: GroupReplica, node: number, machine: string): void {
  const holder = findSource(replica, node, machine);
  if (holder !== node) throw otherState(node, machine, holder);
}

function otherState(node: number, machine: string, holder: number): QuorateError {
  const advice = holder === 0 ? "Try again" : `Node ${holder} has that`;
  const message = `node ${node} may have another state of machine "${machine}" than the one that counts. ${advice}`;
  return new QuorateError("TOO_STALE", message, { outcome: "not-applied", detail: { node, machine } });
}

/** @throws QuorateError `BAD_OPTION` if resuming would give up the last copy of an acknowledged state (stop rule 8). */
export function requireNoLoss(stops: readonly GroupStop[]): void {
  const lossy = stops.filter(({ keeper, isReleased }) => keeper === NO_KEEPER && !isReleased);
  if (lossy.length === 0) return;
  const { machine } = lossy[0]!;
  const message =
    `no replica of group ${lossy.map(({ group }) => group).join(", ")} has the acknowledged state of machine "${machine}", and resuming would overwrite the log, which is its last copy. ` +
    "To recover it, restart the nodes with the old code. To give it up, with that of all other stopped machines there, add --accept-loss";
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { machine } });
}
