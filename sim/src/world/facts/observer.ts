import type { QuorateError, RequestId } from "@quorate/base";
import type { FramePart, PeerMessage, SnapshotHead, SyncedBytes } from "@quorate/log";
import type { Composite, MachineDefinition, ReadLevel, Reply, Settlement, Shape } from "@quorate/machine";
import type { DurableState, Entry, Member, Output, PromiseMessage, Sender } from "@quorate/paxos";
import type { Fault } from "./fault.ts";

/** The run that is observed. */
export interface ObservedRun {
  readonly seed: number;
  /** Number of nodes. Their ids are 1 to `nodes`. */
  readonly nodes: number;
  /** Number of clients that run at a time. */
  readonly clients: number;
  /**
   * Returns the state machines of a group. Their codecs decode the commands and results of the
   * group.
   */
  machinesOf(group: number): readonly MachineDefinition<Shape>[];
  /** See `ClusterSetup.impureMachine`. */
  readonly impureMachine?: string | undefined;
  /** Current true time, in milliseconds since the start of the run. */
  readonly nowMs: number;
  /** The time that the fault `time-jump` has added to all clocks, and that `nowMs` leaves out. */
  readonly skippedMs?: number;
  /** Returns the current reading of a node's monotonic clock. */
  clockMs(node: number): number;
  /** Returns the current rate of a node's clocks relative to true time. */
  clockRate(node: number): number;
  /**
   * Whether the clock of a node has always been as exact as the protocol assumes (the drift bound).
   */
  hasAlwaysKeptDriftBound(node: number): boolean;
  /**
   * Returns how often the machine of a node has slept. During sleep, the monotonic clock of the
   * machine stands still.
   */
  sleepCount(node: number): number;
  /** Returns the paths of the files on the disk of a node. */
  filePaths(node: number): readonly string[];
  /**
   * Returns a file as it would be after a power loss now, without any unsynced data. The result is
   * a view that is valid only until the next event.
   */
  durableContent(node: number, path: string): Uint8Array;
  /** Whether every block of a file is readable. */
  isReadable(node: number, path: string): boolean;
}

/** The kind of a client call. */
export type CallKind = "call" | "read" | "watch";

/**
 * Receives every observable event of a run, from all processes.
 *
 * Events identify a process by its id: nodes have ids from 1 to 1023, clients have higher ones. To
 * get the true time of an event, read `nowMs` of the run that {@link Observer.runBegan} received.
 *
 * A run has one or more groups, each with its own replicated log. The last argument of an event
 * that belongs to one group is the number of this group.
 *
 * An observer may keep entries, messages, records and snapshot heads, because they never change.
 * All other arguments are valid only during the call. An observer must not throw or change
 * anything.
 */
export interface Observer {
  /** Called before all other events. */
  runBegan(run: ObservedRun): void;
  /**
   * The faults are over. From now on, the nodes of `core` run undisturbed. Each other node is off,
   * cannot send messages to the core, or cannot receive any from it.
   */
  healed(core: readonly number[]): void;

  /**
   * The calm phase begins: the healed cluster has settled. From now until `calmOver`, every call
   * must be answered, no session in use may expire, and the leader must keep leading.
   */
  calmed(core: readonly number[]): void;
  /** The calm phase is over. Clients finish now, so their sessions and locks end. */
  calmOver(): void;

  // ── messages between nodes ──

  /**
   * `node` passes a message to its transport. There is one event for all receivers (`to`). Later
   * events about this message pass the same object, so observers can recognize it. `group` is 0 if
   * the message belongs to no group.
   */
  messageSent(node: number, sender: Sender, to: readonly number[], message: PeerMessage, group: number): void;
  /**
   * A frame leaves `from`. It contains one or more messages, or none if `from` refused a connection
   * of `to`. `frame` is the number of this frame in the run, from 1.
   */
  frameSent(frame: number, from: number, to: number, parts: readonly FramePart[]): void;
  /** The process of `to` receives the frame. It receives a duplicated frame more than once. */
  frameDelivered(frame: number, from: number, to: number, parts: readonly FramePart[]): void;
  /**
   * The frame was lost, because its link was cut or unreliable, or because no process could receive
   * it.
   */
  frameLost(frame: number, from: number, to: number, parts: readonly FramePart[]): void;
  linkCut(from: number, to: number): void;
  linkHealed(from: number, to: number): void;

  // ── processes of nodes and clients ──

  /** A process started. `count` is the number of processes that this node or client has started. */
  processStarted(process: number, count: number): void;
  /**
   * The process died. Everything that the process wrote to disk remains, even if it was not synced.
   */
  processDied(process: number): void;
  /** The machine lost power. Any unsynced write may be lost. */
  powerLost(node: number): void;
  /** The process was paused, for example because its machine sleeps. It may resume later. */
  processPaused(process: number): void;
  processResumed(process: number): void;
  /** The process stopped serving permanently. */
  processFailed(node: number, error: QuorateError): void;

  // ── disks ──

  writeIssued(node: number, path: string, position: number, bytes: number): void;
  /** A sync made bytes of a file durable. The process has not been notified yet. */
  bytesSynced(node: number, path: string, synced: SyncedBytes): void;
  /**
   * The power loss that `powerLost` has just reported tore the latest write to the log: a part of
   * one sector is missing.
   */
  logTorn(node: number): void;
  /**
   * A sync of a file failed. The process is notified right after this event. The data of this sync
   * stays lost, even if a later sync succeeds.
   */
  syncFailed(node: number, path: string): void;
  /** A file was renamed durably. `from` is its old path. */
  fileRenamed(node: number, from: string): void;
  fileRemoved(node: number, path: string): void;
  /** A fault damaged synced data on the disk, or will damage the next write to the log. */
  diskDamaged(node: number): void;
  /**
   * The disk of a node was replaced by an empty one (`empty`) or by an old copy of itself. Each
   * disk has a number, its incarnation. If a later process uses the incarnation of the replaced
   * disk, all other nodes must ignore this process, because its disk may lack votes.
   *
   * `group` is 0 if the new disk is empty. An old copy causes one event for each group of which it
   * lacks data.
   */
  diskReplaced(node: number, empty: boolean, group: number): void;

  // ── replicas ──

  /**
   * A replica starts. `durable` is the state that recovery read from the log, and `composite` is
   * the state in the newest snapshot. `life` identifies the process.
   */
  replicaBegan(
    node: number,
    self: Member,
    life: number,
    durable: DurableState,
    composite: Composite,
    group: number,
  ): void;
  /**
   * The engine of a node returned an output, for example records to write and messages to send. The
   * node has not written or sent any of it yet. `clockMs` is the reading of the node's clock that
   * the engine received. The engine reuses the lists of the output, so observers must not keep
   * them.
   */
  output(node: number, output: Output, clockMs: number, group: number): void;
  /**
   * `leader`, `openBallot` or `promised` has changed for a node. `leader` is the node that this
   * node considers the leader; 0 for none. `openBallot` is the ballot in which the node itself
   * leads; 0 if it does not lead. `promised` is its promised ballot.
   */
  roleChanged(node: number, leader: number, openBallot: number, promised: number, group: number): void;
  /**
   * A node asks its engine for the read index of some reads: the slot that the node must have
   * applied before it answers them. `token` identifies these reads while the process runs.
   */
  readsAsked(node: number, token: number, group: number): void;
  /**
   * A node answers the reads whose read index is `bound`. If these reads rely on a lease,
   * `validUntilMs` is the end of the lease by the node's clock. Otherwise it is Infinity.
   */
  readsAnswered(node: number, bound: number, validUntilMs: number, group: number): void;
  /** `node` has learned that every slot up to `chosenTo` is chosen. */
  chosenKnown(node: number, chosenTo: number, group: number): void;
  /**
   * A node has applied an entry, and `composite` is its state after this. `tookEffect` is false if
   * the entry changed nothing. It is then a no-op, or a batch that is void because an earlier batch
   * of its leader was not chosen.
   */
  applied(node: number, entry: Entry, tookEffect: boolean, composite: Composite, group: number): void;
  /**
   * A replica begins to write a snapshot to its disk. The snapshot must have the state of
   * `composite` at this moment, which is the state after slot `head.slot`.
   */
  snapshotBegun(node: number, head: SnapshotHead, composite: Composite, group: number): void;
  /** A replica has written a snapshot, and considers it durable. */
  snapshotTaken(node: number, head: SnapshotHead, group: number): void;
  /** A snapshot from a peer replaced the state. */
  snapshotInstalled(node: number, head: SnapshotHead, composite: Composite, group: number): void;
  /**
   * A node has just installed a snapshot up to `slot`. `promise` is the message that it would send
   * to the next candidate. To find this out, the simulator asked a copy of the node's engine. No
   * real candidate has asked.
   */
  promiseProbed(node: number, slot: number, promise: PromiseMessage, group: number): void;

  /**
   * A node is applying a batch, and `settlement` is the outcome of one request in it.
   * `revisionBefore` is the revision before the batch.
   */
  settled(node: number, request: RequestId, settlement: Settlement, revisionBefore: number, group: number): void;

  // ── clients ──

  /** A client sends a request, for the first time or again. */
  requestSent(
    client: number,
    session: number,
    number: number,
    machine: string,
    command: Uint8Array,
    group: number,
  ): void;

  /**
   * A client call begins. `call` is its number in the run, from 1. `level` is the level of a read,
   * and null for other calls. `message` is the encoded command or query; it is empty for a watch.
   */
  callInvoked(
    client: number,
    call: number,
    kind: CallKind,
    machine: string,
    level: ReadLevel | null,
    message: Uint8Array,
    group: number,
  ): void;
  callAnswered(client: number, call: number, reply: Reply, group: number): void;
  callFailed(client: number, call: number, error: QuorateError, group: number): void;
  /** A watch has delivered every change up to this revision to its client. */
  watchDelivered(client: number, revision: number, group: number): void;
  /** The client acquired the lock under the fencing token `token`. */
  lockHeld(lock: string, client: number, token: number): void;
  /** The client released the lock, or has noticed that it lost the lock (`lost`). */
  lockGone(lock: string, client: number, token: number, lost: boolean): void;

  // ── faults ──

  /**
   * A fault begins. `index` is its place in the schedule. Some faults affect the members or the
   * leader of `group`. `leader` is the current leader of this group, or 0 if there is none.
   */
  faultStruck(index: number, fault: Fault, leader: number, group: number): void;
  /**
   * A fault that began earlier hits a node now. It had waited for an event, such as a write to a
   * disk.
   */
  faultHit(index: number, node: number): void;
  faultEnded(index: number, fault: Fault): void;
}

/** An observer that ignores all events. Observers that need only some events extend this class. */
export class IgnoringObserver implements Observer {
  runBegan(_run: ObservedRun): void {}
  healed(_core: readonly number[]): void {}
  calmed(_core: readonly number[]): void {}
  calmOver(): void {}
  messageSent(_node: number, _sender: Sender, _to: readonly number[], _message: PeerMessage, _group: number): void {}
  frameSent(_frame: number, _from: number, _to: number, _parts: readonly FramePart[]): void {}
  frameDelivered(_frame: number, _from: number, _to: number, _parts: readonly FramePart[]): void {}
  frameLost(_frame: number, _from: number, _to: number, _parts: readonly FramePart[]): void {}
  linkCut(_from: number, _to: number): void {}
  linkHealed(_from: number, _to: number): void {}
  processStarted(_process: number, _count: number): void {}
  processDied(_process: number): void {}
  powerLost(_node: number): void {}
  processPaused(_process: number): void {}
  processResumed(_process: number): void {}
  processFailed(_node: number, _error: QuorateError): void {}
  writeIssued(_node: number, _path: string, _position: number, _bytes: number): void {}
  bytesSynced(_node: number, _path: string, _synced: SyncedBytes): void {}
  logTorn(_node: number): void {}
  syncFailed(_node: number, _path: string): void {}
  fileRenamed(_node: number, _from: string): void {}
  fileRemoved(_node: number, _path: string): void {}
  diskDamaged(_node: number): void {}
  diskReplaced(_node: number, _empty: boolean, _group: number): void {}
  replicaBegan(
    _node: number,
    _self: Member,
    _life: number,
    _durable: DurableState,
    _composite: Composite,
    _group: number,
  ): void {}
  output(_node: number, _output: Output, _clockMs: number, _group: number): void {}
  roleChanged(_node: number, _leader: number, _openBallot: number, _promised: number, _group: number): void {}
  readsAsked(_node: number, _token: number, _group: number): void {}
  readsAnswered(_node: number, _bound: number, _validUntilMs: number, _group: number): void {}
  chosenKnown(_node: number, _chosenTo: number, _group: number): void {}
  applied(_node: number, _entry: Entry, _tookEffect: boolean, _composite: Composite, _group: number): void {}
  snapshotBegun(_node: number, _head: SnapshotHead, _composite: Composite, _group: number): void {}
  snapshotTaken(_node: number, _head: SnapshotHead, _group: number): void {}
  snapshotInstalled(_node: number, _head: SnapshotHead, _composite: Composite, _group: number): void {}
  promiseProbed(_node: number, _slot: number, _promise: PromiseMessage, _group: number): void {}
  settled(_node: number, _request: RequestId, _settlement: Settlement, _revisionBefore: number, _group: number): void {}
  requestSent(
    _client: number,
    _session: number,
    _number: number,
    _machine: string,
    _command: Uint8Array,
    _group: number,
  ): void {}
  callInvoked(
    _client: number,
    _call: number,
    _kind: CallKind,
    _machine: string,
    _level: ReadLevel | null,
    _message: Uint8Array,
    _group: number,
  ): void {}
  callAnswered(_client: number, _call: number, _reply: Reply, _group: number): void {}
  callFailed(_client: number, _call: number, _error: QuorateError, _group: number): void {}
  watchDelivered(_client: number, _revision: number, _group: number): void {}
  lockHeld(_lock: string, _client: number, _token: number): void {}
  lockGone(_lock: string, _client: number, _token: number, _lost: boolean): void {}
  faultStruck(_index: number, _fault: Fault, _leader: number, _group: number): void {}
  faultHit(_index: number, _node: number): void {}
  faultEnded(_index: number, _fault: Fault): void {}
}

type Listener = (...what: unknown[]) => void;

/**
 * Combines several observers into one, which calls them in the given order. Each event reaches only
 * the observers that handle it.
 */
export function combineObservers(observers: readonly Observer[]): Observer {
  return createBroadcaster(IgnoringObserver.prototype, observers) as Observer;
}

/**
 * Creates an object with the methods of `ignoringPrototype`. Each method calls the method of the
 * same name on every listener, in order. It leaves out the listeners that do not override this
 * method.
 *
 * @param ignoringPrototype - a prototype whose methods, own and inherited, do nothing.
 */
export function createBroadcaster(ignoringPrototype: object, listeners: readonly object[]): object {
  const broadcaster: Record<string, Listener> = {};
  for (
    let prototype = ignoringPrototype;
    prototype !== Object.prototype;
    prototype = Object.getPrototypeOf(prototype) as object
  ) {
    for (const name of Object.getOwnPropertyNames(prototype)) {
      if (name === "constructor" || broadcaster[name] !== undefined) continue;
      const nothing = (ignoringPrototype as Record<string, Listener>)[name]!;
      const listening = listeners
        .map((each) => ({ each, listen: (each as Record<string, Listener>)[name]! }))
        .filter(({ listen }) => listen !== nothing);
      broadcaster[name] = listening.length === 0 ? nothing : createBroadcastMethod(listening);
    }
  }
  return broadcaster;
}

/**
 * Returns a function that calls all listeners. It passes on seven arguments, because no event has
 * more.
 */
function createBroadcastMethod(listening: readonly { readonly each: object; readonly listen: Listener }[]): Listener {
  return (first, second, third, fourth, fifth, sixth, seventh) => {
    for (let index = 0; index < listening.length; index++) {
      const { each, listen } = listening[index]!;
      listen.call(each, first, second, third, fourth, fifth, sixth, seventh);
    }
  };
}
