import { type Clock, type Code, crc32c, type Detail, type Outcome, QuorateError, type Reason } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import {
  type ClientFrame,
  DIRECT_ROUTE,
  type MemberChange,
  type ServerFrame,
  type SnapshotPartFrame,
} from "../connections/dial.ts";
import type { Endpoints } from "../connections/endpoints.ts";
import { parseCode } from "../retry/final-codes.ts";
import { GROUP_MAP_TOPIC } from "./group-map-answer.ts";
import { LOCATE_TOPIC } from "./locate-messages.ts";
import { limitCall } from "../retry/limit-call.ts";
import type { ClientLimits } from "../limits.ts";
import type { ResponseHandler, Link } from "../connections/link.ts";
import { Refusals } from "../connections/refusals.ts";
import { ReplicaChoice } from "../routing/replica-choice.ts";
import type { ReplicaReport } from "../connections/replica-report.ts";

/** Identifies a part of a snapshot. */
export interface SnapshotPlace {
  /** The group whose state to read. The default is 1. */
  readonly group?: number;
  /**
   * Slot of the snapshot to read from. With 0, the replica sends the newest snapshot that reflects
   * at least `minRevision`, and creates one if needed.
   */
  readonly slot: number;
  /** Offset in bytes. */
  readonly position: number;
  readonly minRevision: number;
}

/** A part of a snapshot. Its checksum was verified. */
export type SnapshotPart = Pick<SnapshotPartFrame, "slot" | "position" | "bytesTotal" | "bytes">;

interface EndpointRequestsOptions {
  readonly clock: Clock;
  readonly seed: number;
  readonly limits: ClientLimits;
  readonly endpoints: Endpoints;
  /** Returns the open links, the best choice first. */
  listLinks(): readonly Link[];
  wakeAt(atMs: number): void;
}

/** A request for one replica, and the decoder of its answer. */
interface RequestDefinition<T> {
  /** Completes the sentence "ENDPOINT could not be asked for …". */
  readonly what: string;
  /**
   * Whether the request may change something. If there is no answer, its outcome is then unknown.
   * The default is false.
   */
  readonly mayChange?: boolean;
  /** Whether a node of any cluster may answer. Default: false. */
  readonly suitsAnyCluster?: boolean;
  readonly createFrame: (id: number) => ClientFrame;
  /** Returns the decoded answer, or null if the frame does not answer this request. */
  readonly decodeAnswer: (frame: ServerFrame) => T | null;
  /**
   * Returns whether the answer contains what was asked for. If not, the next request that any
   * replica may answer goes to another one. The default is true for every answer.
   */
  readonly isUseful?: (answer: T) => boolean;
}

/** A request to one replica. Unlike a call, it is sent only once. */
interface EndpointRequest extends ResponseHandler {
  /** The connection to use; null if any replica may answer, and none was chosen yet. */
  link: Link | null;
  readonly suitsAnyCluster: boolean;
  readonly suitsAnyNode: boolean;
  readonly mayChange: boolean;
  readonly createFrame: (id: number) => ClientFrame;
  state: "waiting" | "dialled" | "sent";
  fail(code: Code, why: string, detail?: Detail): void;
}

/**
 * Sends requests to the replicas themselves, not to a state machine: status, snapshot parts,
 * upgrades, changes of members, and requests to nodes.
 */
export class EndpointRequests {
  readonly #options: EndpointRequestsOptions;
  readonly #openRequests = new Set<EndpointRequest>();
  /** Chooses the replica for requests that any replica can answer. */
  readonly #replicas: ReplicaChoice;
  readonly #refusals: Refusals;

  constructor(options: EndpointRequestsOptions) {
    const { clock, seed, limits } = options;
    this.#options = options;
    this.#refusals = new Refusals(clock, seed, limits);
    this.#replicas = new ReplicaChoice({ ...options, refusals: this.#refusals });
  }

  /** Whether a request waits for its connection. */
  get isWaiting(): boolean {
    for (const request of this.#openRequests) if (request.state !== "sent") return true;
    return false;
  }

  status(endpoint: string, options: CallOptions): Promise<ReplicaReport> {
    const request: RequestDefinition<ReplicaReport> = {
      what: "its status",
      suitsAnyCluster: true,
      createFrame: (id) => ({ kind: "status", id }),
      decodeAnswer: (frame) => (frame.kind === "status" ? (frame.status as ReplicaReport) : null),
    };
    return this.#ask(endpoint, request, options);
  }

  activateVersions(endpoint: string, force: boolean, options: CallOptions): Promise<void> {
    const request: RequestDefinition<true> = {
      what: "an upgrade",
      mayChange: true,
      createFrame: (id) => ({ kind: "activate", id, ...DIRECT_ROUTE, force }),
      decodeAnswer: (frame) => (frame.kind === "reply" ? true : null),
    };
    return this.#ask(endpoint, request, options).then(() => undefined);
  }

  changeMembers(endpoint: string, change: MemberChange, options: CallOptions): Promise<void> {
    const request: RequestDefinition<true> = {
      what: `a change of members (${change.action} ${change.node})`,
      mayChange: true,
      createFrame: (id) => {
        const { action, node, force } = change;
        return { kind: "members", id, ...DIRECT_ROUTE, action, node, force };
      },
      decodeAnswer: (frame) => (frame.kind === "reply" ? true : null),
    };
    return this.#ask(endpoint, request, options).then(() => undefined);
  }

  snapshotPart(endpoint: string, place: SnapshotPlace, options: CallOptions): Promise<SnapshotPart> {
    const request: RequestDefinition<SnapshotPart> = {
      what: `a snapshot from byte ${place.position} on`,
      createFrame: (id) => ({ kind: "snapshot", id, ...DIRECT_ROUTE, ...place }),
      decodeAnswer: (frame) => {
        if (frame.kind !== "snapshot" || frame.position !== place.position || crc32c(frame.bytes) !== frame.checksum)
          return null;
        const { slot, position, bytesTotal, bytes } = frame;
        return { slot, position, bytesTotal, bytes };
      },
    };
    return this.#ask(endpoint, request, options);
  }

  askNode(endpoint: string | null, topic: string, content: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const request: RequestDefinition<Uint8Array> = {
      what: `an answer about "${topic}"`,
      mayChange: true,
      createFrame: (id) => ({ kind: "node-request", id, topic, content }),
      decodeAnswer: (frame) => (frame.kind === "reply" ? frame.bytes : null),
    };
    return this.#ask(endpoint, request, options);
  }

  /** Asks any node for its map of groups. Returns the bytes of the answer; empty if it has none. */
  askForMap(options: CallOptions): Promise<Uint8Array> {
    const request: RequestDefinition<Uint8Array> = {
      what: "the map of groups",
      createFrame: (id) => ({ kind: "node-request", id, topic: GROUP_MAP_TOPIC, content: new Uint8Array(0) }),
      decodeAnswer: (frame) => (frame.kind === "reply" ? frame.bytes : null),
      isUseful: (bytes) => bytes.length > 0,
    };
    return this.#ask(null, request, options);
  }

  /** Asks any node for the range of a key. Another node may answer if the first is silent. */
  askToLocate(content: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const request: RequestDefinition<Uint8Array> = {
      what: "a lookup",
      createFrame: (id) => ({ kind: "node-request", id, topic: LOCATE_TOPIC, content }),
      decodeAnswer: (frame) => (frame.kind === "reply" ? frame.bytes : null),
    };
    return this.#ask(null, request, options);
  }

  #ask<T>(endpoint: string | null, definition: RequestDefinition<T>, options: CallOptions): Promise<T> {
    const { what, mayChange = false, createFrame, decodeAnswer, isUseful } = definition;
    const { clock, limits, endpoints, wakeAt } = this.#options;
    const { timeoutMs = limits.timeoutMs, signal } = options;
    if (definition.suitsAnyCluster !== true) endpoints.reconsiderCluster();
    return new Promise((resolve, reject) => {
      const name = endpoint ?? "A node";
      const fail = (
        code: Code,
        outcome: Outcome,
        words: string,
        detail: Detail = {},
        reason: Reason | null = null,
      ): void => {
        end();
        // If any replica may answer, let another one answer the next request.
        if (endpoint === null && request.link !== null) this.#replicas.avoid(request.link, words);
        reject(
          new QuorateError(code, `${name} ${words}`, {
            outcome,
            detail: endpoint === null ? detail : { endpoint },
            reason,
          }),
        );
      };
      const request: EndpointRequest = {
        link: endpoint === null ? null : endpoints.linkToEndpoint(endpoint),
        suitsAnyCluster: definition.suitsAnyCluster ?? false,
        suitsAnyNode: endpoint === null,
        mayChange,
        isForNode: true,
        createFrame,
        state: "waiting",
        movesOn: () => endpoint === null && !mayChange,
        isIrreplaceable: () => endpoint !== null && mayChange && this.#openRequests.has(request),
        received: (received: ServerFrame, link: Link) => {
          const answered = decodeAnswer(received);
          if (answered !== null) {
            end();
            if (isUseful?.(answered) === false) this.#replicas.avoid(link, `does not know ${what}`);
            else this.#replicas.handleAnswer(link);
            resolve(answered);
          } else if (received.kind === "error") {
            const code = parseCode(received.code) ?? "NO_REPLICA";
            fail(code, received.outcome, `refused ${what}: ${received.message}`, {}, received.reason);
          } else request.fail("NO_REPLICA", `it answered with a ${received.kind}`);
        },
        lost: (why) => request.fail("NO_REPLICA", why),
        fail: (code, why, detail) => {
          const outcome = mayChange && request.state === "sent" ? "unknown" : "not-applied";
          fail(code, outcome, `could not be asked for ${what}: ${why}.`, detail);
        },
      };
      const end = (): void => {
        this.#openRequests.delete(request);
        stopLimit();
      };
      let stopLimit = (): void => undefined;
      this.#openRequests.add(request);
      stopLimit = limitCall(clock, timeoutMs, signal, (code, why) => {
        const { words, detail } = endpoints.reportOutage();
        // `fail` adds the last full stop.
        request.fail(code, `${why}. ${words}`.trimEnd().slice(0, -1), detail);
      });
      wakeAt(0);
    });
  }

  /** Sends the requests whose connection is open, and dials for the others. */
  sendOrDial(): void {
    for (const request of [...this.#openRequests]) {
      if (request.state === "sent") continue;
      if (request.suitsAnyNode && request.link?.isBypassed === true)
        Object.assign(request, { link: null, state: "waiting" });
      // A spare link is dropped when its connection ends.
      if (request.state === "waiting" && request.link?.state === "idle")
        request.link = this.#options.endpoints.linkToEndpoint(request.link.endpoint);
      const link = (request.link ??= this.#replicas.choose());
      // All replicas may be avoided for a moment.
      if (link === null) this.#options.wakeAt(this.#replicas.nextUseMs(this.#options.clock.nowMs()));
      if (link === null || link.isLeft) continue;
      if (link.isOpen) this.#send(request, link);
      else if (link.state === "idle") {
        // Dial only once. If no connection opens, fail the request immediately, so that the caller
        // does not have to wait for the timeout.
        if (request.state === "dialled") request.fail("NO_REPLICA", link.why);
        else {
          request.state = "dialled";
          link.dial();
        }
      }
    }
  }

  #send(request: EndpointRequest, link: Link): void {
    if (!request.suitsAnyCluster) {
      if (link.isForeign) {
        const refusal = this.#options.endpoints.clusterRefusal.slice(0, -1);
        return request.fail("WRONG_CLUSTER", refusal || `${link.why}, and the endpoints lead to several clusters`);
      }
      // The client caches the map and the ranges that any node names, so they must be those of the chosen cluster.
      if (this.#options.endpoints.awaitsCluster(link, request.mayChange || request.suitsAnyNode)) return;
    }
    request.state = "sent";
    link.ask(request.createFrame, request);
  }

  /**
   * Fails all requests that wait for a connection to any replica. Must be called when every
   * endpoint refuses this client.
   */
  failWaiting(): void {
    const { code, words, detail } = this.#options.endpoints.report(this.#refusals);
    const why = "refused" in detail || code !== "WRONG_CLUSTER" ? "every node refuses this client" : words.slice(0, -1);
    for (const request of [...this.#openRequests])
      if (request.link === null) request.fail(code ?? "NO_REPLICA", why, detail);
  }

  close(): void {
    for (const request of [...this.#openRequests]) request.fail("CLOSED", "the client is closed");
  }
}
