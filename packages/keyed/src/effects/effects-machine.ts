import { checkList, checkNull, checkTuple, Knob, messageCodec, type RequestId, tupleCodec } from "@quorate/base";
import { hasKey, routingKeyOfRoom, type Span } from "@quorate/ranges";
import {
  type ActiveMachines,
  applyCommand,
  type At,
  corruptImage,
  type Effect,
  type EffectOutbox,
  type Image,
  LOG,
  type LogRanges,
  type MachineCall,
  type MachineContext,
  type MachineDefinition,
  machineNameOf,
  machineVersionOf,
  QUEUE,
  recordImage,
  recordRestore,
  refuseVersion,
  REVISION_JUMP,
  routeOf,
  type Settlement,
  type Step,
  type SystemMachine,
} from "@quorate/machine";
import { checkGroup, checkId, checkMs, checkNatural } from "../transactions/fields.ts";
import { type Channel, emptyChannel } from "./channel.ts";
import {
  type Backlog,
  BUDGETS_SINCE,
  checkChannel,
  type Delivery,
  EFFECTS_MACHINE,
  type EffectsAnswer,
  effectsAnswers,
  type EffectsCommand,
  effectsCommands,
  effectsQueries,
  type EffectsQuery,
  type EffectsResult,
  effectsResults,
  type Exchange,
  innerOfEffect,
  matchesRoute,
  type PendingEffect,
  pendingField,
  type RoutePattern,
  versionForEffects,
} from "./messages.ts";
import { nextEffects } from "./next-effects.ts";
import { Outbox } from "./outbox.ts";
import { Receipts } from "./receipts.ts";

export interface EffectsShape {
  command: EffectsCommand;
  result: EffectsResult;
  query: EffectsQuery;
  answer: EffectsAnswer;
  watch: null;
  event: null;
}

/** Applies a command within the present step, without a session. */
export type ApplyCommand = (address: string, command: Uint8Array, isKeyed: boolean) => Settlement;

export interface EffectsOptions {
  /** Called within a step, or after a restore, if the leader of `group` may have work. It must only set a flag. */
  readonly onWork: (group: number) => void;
  /** Must be deterministic, and add no job if it returns an error. */
  readonly addJob: (queue: string, job: Uint8Array, apply: ApplyCommand) => Settlement;
}

const ANSWER_BYTES_MAX = new Knob("effects.answerBytesMax", 256 << 10);
const ANSWER_IDS_MAX = new Knob("effects.answerIdsMax", 4_000);
/**
 * The loads at which timers and deliveries wait. A delivery that causes effects must find space when timers have
 * taken all that they may, or the backlog would never drain.
 */
const TIMER_LOAD = 2;
const DELIVERY_LOAD = 4;
/** A delivery waits only for a load this many times that of its own channel, so the fullest channel never waits. */
const UPHILL_FACTOR = 2;
/** A delivery that was skipped is turned away for this long, so that its sender learns of it. */
const SKIPPED_MS = new Knob("effects.skippedMs", 60_000);
const NO_BYTES: Uint8Array = new Uint8Array(0);
const DONE = effectsResults.encode("done");

const checkLastIds = checkList(checkTuple(checkChannel, checkNatural), Infinity);
const checkSources = checkList(checkTuple(checkGroup, checkNatural, checkLastIds), Infinity);
const checkExpiries = checkList(checkTuple(checkId, checkMs), Infinity);
/** The first record of an image: last id, pauses, receipts and skipped deliveries. Each further one is an effect. */
const headCodec = tupleCodec(checkTuple(checkNatural, checkExpiries, checkSources, checkExpiries));
const pendingCodec = messageCodec(pendingField);
/** What moves with rooms: the group that they leave, the last effect of each of their channels, and their receipts. */
const luggageCodec = tupleCodec(checkTuple(checkGroup, checkLastIds, checkSources));
const nothing = tupleCodec(checkNull);

/** Keeps the effects that a log has sent, and applies those that it receives (rules 47 to 52, and 71). */
export function effectsMachine(options: EffectsOptions): MachineDefinition<EffectsShape> {
  return {
    name: EFFECTS_MACHINE,
    version: BUDGETS_SINCE,
    versionMin: 1,
    versionFor: versionForEffects,
    codecs: {
      command: effectsCommands,
      result: effectsResults,
      query: effectsQueries,
      answer: effectsAnswers,
      watch: nothing,
      event: nothing,
    },
    create: (log) => new EffectsMachine(log, options),
    restore(log, version) {
      const machine = new EffectsMachine(log, options, version);
      let count = 0;
      return recordRestore(
        (bytes) => (count++ === 0 ? machine.restoreHead(bytes) : machine.restoreEffect(bytes)),
        () => {
          if (count === 0) throw corruptImage("it lacks the head of its effects");
          options.onWork(log.group ?? 1);
          return machine;
        },
      );
    },
  };
}

export class EffectsMachine implements SystemMachine<EffectsShape>, EffectOutbox {
  readonly #log: MachineContext;
  readonly #group: number;
  readonly #options: EffectsOptions;
  readonly #outbox = new Outbox();
  readonly #receipts = new Receipts();
  /** The log time at which each pause expires. */
  #pauses = new Map<string, number>();
  /** The same for skipped deliveries, by `GROUP:ID`. */
  #skipped = new Map<string, number>();
  /** Null until this machine has joined a log. */
  #machines: ActiveMachines | null = null;
  /** The delivery that runs, or whose call has failed and waits to be skipped. */
  #delivery: Delivery | null = null;
  #version: number;

  constructor(log: MachineContext, options: EffectsOptions, version: number = BUDGETS_SINCE) {
    this.#version = version;
    this.#log = log;
    this.#group = log.group ?? 1;
    this.#options = options;
  }

  get isDelivering(): boolean {
    return this.#delivery !== null;
  }

  isFull(effects: readonly Effect[], isTimer: boolean): boolean {
    const { budgets } = this.#outbox;
    const all = [...new Set(effects.map(({ channel }) => channel))].map((channel) =>
      this.#outbox.channelFor({ channel }),
    );
    const delivery = isTimer ? null : this.#delivery;
    // A log waits for no delivery, so a delivery can wait for a log without a deadlock (rule 75).
    const logLoadMax = isTimer || delivery !== null ? TIMER_LOAD : 1;
    if (all.some((channel) => channel.machine === LOG && budgets.loadOf(channel) >= logLoadMax)) return true;
    const channels = all.filter(({ machine }) => machine !== LOG);
    if (channels.length === 0) return false;
    const loadMax = isTimer ? TIMER_LOAD : delivery === null ? 1 : DELIVERY_LOAD;
    if (this.#version < BUDGETS_SINCE) return channels.some((channel) => budgets.groupLoadOf(channel) >= loadMax);
    // One call has one sender, and at least one effect.
    const exchange = delivery === null ? { origin: channels[0]!.from, hops: 0 } : exchangeAfter(delivery);
    if (!budgets.hasSpaceFor(exchange)) return true;
    if (delivery === null) return channels.some((channel) => budgets.loadOf(channel) >= loadMax);
    // A delivery that does not tell its load may come from the fullest channel.
    const uphill = Math.max(loadMax, UPHILL_FACTOR * (delivery.sender?.load ?? Infinity));
    return channels.some((channel) => budgets.drainableLoadOf(channel) >= uphill);
  }

  add(effects: readonly Effect[], revision: number): () => void {
    const outbox = this.#outbox;
    const { lastId } = outbox;
    const ranges = this.#ranges;
    const wasEntangled = ranges?.isEntangled === true;
    const exchange =
      this.#delivery === null || this.#version < BUDGETS_SINCE ? undefined : exchangeAfter(this.#delivery);
    const ids = effects.map((effect) => outbox.add(effect, null, revision, exchange));
    const sender =
      effects.length === 0 ? null : (this.#machines?.find(routeOf(effects[0]!.channel)[0])?.account ?? null);
    const tally = sender?.tally ?? 0;
    for (const { channel, bytes } of effects) sender?.addOutput(channel, bytes);
    this.#entangle();
    this.#wake();
    return () => {
      if (sender !== null) sender.tally = tally;
      for (const id of ids.toReversed()) outbox.remove(id);
      outbox.lastId = lastId;
      // A replica that skips the command must reach the same state.
      if (ranges !== null) ranges.isEntangled = wasEntangled;
    };
  }

  pack(machine: string, span: Span): Uint8Array {
    const moves = (name: string, key: string): boolean => name === machine && hasKey(span, routingKeyOfRoom(key));
    const sent = [...this.#outbox.channels.values()]
      .flatMap((channel) => [...this.#lastIdsIn(channel)])
      .filter(([channel]) => {
        const [name, key] = routeOf(channel);
        return moves(name, key);
      });
    const received = this.#receipts.copy((channel) => {
      const [, , name, key] = routeOf(channel);
      return moves(name, key);
    });
    // The order of the channels depends on when this replica was restored.
    return luggageCodec.encode([this.#group, sent.sort((one, other) => one[1] - other[1]), received]);
  }

  unpack(luggage: Uint8Array, revision: number): void {
    const [group, sent, received] = luggageCodec.decode(luggage);
    for (const [channel, id] of sent) this.#outbox.add({ channel, bytes: NO_BYTES }, { group, id }, revision);
    this.#receipts.merge(received);
    this.#wake();
  }

  skipLostIds(): void {
    this.#outbox.lastId += REVISION_JUMP;
  }

  joinLog(log: ActiveMachines): void {
    log.outbox = this;
    this.#machines = log;
  }

  readonly inner: typeof innerOfEffect = innerOfEffect;

  route(command: EffectsCommand, request: RequestId, step: Step): Settlement | null {
    if (command.kind !== "deliver" || this.#judge(command, step.position.logTimeMs) !== "due") return null;
    return this.deliver(command, (...effect) => applyEffect(step, request, ...effect));
  }

  /** If the target refuses or throws, this machine stays as it was. */
  deliver(delivery: Delivery, apply: ApplyCommand): Settlement {
    const { group, id, channel, bytes, version } = delivery;
    const [, , machine, key] = routeOf(channel);
    this.#delivery = delivery;
    const settlement =
      machine === QUEUE ? this.#options.addJob(key, bytes, apply) : apply(`${machine}@${version}`, bytes, true);
    this.#delivery = null;
    const { error, revision, logTimeMs } = settlement;
    if (error !== "" && (error !== "TOO_LARGE" || revision === 0)) return settlement;
    if (this.#receipts.add(group, channel, id)) this.#wake();
    this.#entangle();
    return { error: "", bytes: DONE, revision, logTimeMs };
  }

  /** A skipped delivery is not simply repeated. */
  settleSkipped(_call: MachineCall, { position: { logTimeMs } }: Step): null {
    if (this.#delivery === null) return null;
    for (const [name, untilMs] of this.#skipped) if (untilMs <= logTimeMs) this.#skipped.delete(name);
    this.#skipped.set(nameOf(this.#delivery), logTimeMs + SKIPPED_MS.value);
    this.#delivery = null;
    return null;
  }

  apply(command: EffectsCommand, { logTimeMs }: At): EffectsResult {
    const outbox = this.#outbox;
    if (command.kind === "pause") this.#pauses.set(command.id, logTimeMs + command.ttlMs);
    else if (command.kind === "resume") return this.#pauses.delete(command.id) ? "done" : "absent";
    else if (command.kind === "retry" || command.kind === "drop") {
      if ((outbox.get(command.id)?.failures ?? 0) === 0) return "absent";
      if (command.kind === "retry") outbox.release(command.id);
      else outbox.remove(command.id);
    } else if (command.kind === "retry-all" || command.kind === "drop-all")
      return this.#applyToAll(command.kind, command.pattern);
    else if (command.kind === "deliver") return this.#judge(command, logTimeMs) as EffectsResult;
    else if (this.#isPaused) return "later";
    else if (command.kind === "forget") this.#receipts.forget(command.group, command.asOf, command.ids);
    else {
      outbox.removeUpTo(command.doneTo);
      if (command.failure !== null) outbox.fail(command.failure, logTimeMs);
    }
    this.#wake();
    return "done";
  }

  upgrade({ version }: At): void {
    this.#version = version;
  }

  needsMemory({ kind }: EffectsCommand): boolean {
    return kind === "deliver";
  }

  /** A backup needs the pause. */
  freesSpace({ kind }: EffectsCommand): boolean {
    return kind === "drop" || kind === "drop-all" || kind === "pause" || kind === "resume";
  }

  dueMs(): number {
    return this.#pauses.size === 0 ? this.#outbox.dueMs() : Math.min(this.#outbox.dueMs(), ...this.#pauses.values());
  }

  advance({ logTimeMs }: At): void {
    for (const [id, untilMs] of this.#pauses) if (untilMs <= logTimeMs) this.#pauses.delete(id);
    this.#outbox.releaseDue(logTimeMs);
    this.#wake();
  }

  query(query: EffectsQuery, { revision }: At): EffectsAnswer {
    const outbox = this.#outbox;
    const { size: pending, failedCount: failed } = outbox;
    const answer = { pending, failed, sources: this.#receipts.groups, effects: [], ids: [] };
    switch (query.kind) {
      case "next": {
        const effects = fillAnswer(nextEffects(outbox, query));
        const backlogs = this.#version < BUDGETS_SINCE ? undefined : effects.map((effect) => this.#backlogOf(effect));
        return { ...answer, effects, backlogs };
      }
      case "list":
        return { ...answer, effects: fillAnswer(this.#list(query.after, query.onlyFailed)) };
      case "channel":
        return { ...answer, effects: fillAnswer(this.#listChannel(query.id)) };
      case "receipts":
        return { ...answer, ids: this.#receipts.idsOf(query.group, ANSWER_IDS_MAX.value) };
      case "finished": {
        const usedTo = Math.max(outbox.lastId, revision);
        return { ...answer, ids: query.ids.filter((id) => id <= usedTo && outbox.get(id) === undefined) };
      }
    }
  }

  image(): Image {
    const receipts = this.#receipts.copy(() => true);
    const head = headCodec.encode([this.#outbox.lastId, [...this.#pauses], receipts, [...this.#skipped]]);
    return recordImage(encodeRecords(head, [...this.#outbox.values()]));
  }

  restoreHead(bytes: Uint8Array): void {
    const [lastId, pauses, sources, skipped] = headCodec.decode(bytes);
    this.#outbox.lastId = lastId;
    this.#pauses = new Map(pauses);
    this.#skipped = new Map(skipped);
    this.#receipts.merge(sources);
  }

  restoreEffect(bytes: Uint8Array): void {
    this.#outbox.restore(pendingCodec.decode(bytes));
  }

  get #ranges(): Partial<LogRanges> | null {
    return this.#log.ranges ?? null;
  }

  get #isPaused(): boolean {
    return this.#pauses.size > 0 || (this.#ranges?.pauses?.size ?? 0) > 0;
  }

  #judge(delivery: Delivery, logTimeMs: number): EffectsResult | "due" {
    const verdict = this.#isPaused ? "later" : this.#receipts.judge(delivery);
    if (verdict !== "due") return verdict === "applied" ? "done" : verdict;
    return this.#skipped.size > 0 && (this.#skipped.get(nameOf(delivery)) ?? 0) > logTimeMs ? "skipped" : "due";
  }

  /** From now on, a backup needs a pause (rule 43). */
  #entangle(): void {
    const ranges = this.#ranges;
    if (ranges !== null) ranges.isEntangled = true;
  }

  #wake(): void {
    this.#options.onWork(this.#group);
  }

  #applyToAll(kind: "retry-all" | "drop-all", pattern: RoutePattern): number {
    const outbox = this.#outbox;
    let count = 0;
    for (const channel of outbox.channels.values()) {
      const { ids } = channel;
      const routes = new Set([...this.#lastIdsIn(channel).keys()].filter((route) => matchesRoute(pattern, route)));
      if (routes.size === 0) continue;
      if (kind === "drop-all") {
        const unwanted = ids.filter((id) => routes.has(outbox.get(id)!.channel));
        count += unwanted.length;
        outbox.removeAll(channel, unwanted);
      } else if (outbox.get(ids[0]!)!.failures > 0) {
        count += 1;
        outbox.release(ids[0]!);
      }
    }
    this.#wake();
    return count;
  }

  /** Returns the id of the last effect of each route. Only the channel of a log has several. */
  #lastIdsIn({ name, machine, ids }: Channel): Map<string, number> {
    if (machine !== LOG) return new Map([[name, ids.at(-1)!]]);
    return new Map(ids.map((id) => [this.#outbox.get(id)!.channel, id]));
  }

  *#listChannel(from: number): Generator<PendingEffect> {
    const first = this.#outbox.get(from);
    if (first === undefined) return;
    const { ids } = this.#outbox.channelFor(first);
    for (let place = ids.indexOf(from); place < ids.length; place++) yield this.#outbox.get(ids[place]!)!;
  }

  #backlogOf(effect: PendingEffect): Backlog {
    const { budgets } = this.#outbox;
    const { exchange } = effect;
    const channel = this.#outbox.channelFor(effect);
    return { load: budgets.loadOf(channel), exchangeSize: budgets.exchangeSize(exchange?.origin ?? channel.from) };
  }

  *#list(after: number, onlyFailed: boolean): Generator<PendingEffect> {
    for (const effect of this.#outbox.values())
      if (effect.id > after && (effect.failures > 0 || !onlyFailed)) yield effect;
  }
}

function applyEffect(
  step: Step,
  request: RequestId,
  address: string,
  command: Uint8Array,
  isKeyed: boolean,
): Settlement {
  const active = step.machines.find(machineNameOf(address));
  if (active === undefined || (isKeyed && active.definition.positions === undefined))
    return step.refused("UNKNOWN_MACHINE", `there is no keyed machine "${machineNameOf(address)}"`);
  if (machineVersionOf(address) > active.version) return refuseVersion(step, active, address);
  return applyCommand(step, active, request, command, 0);
}

/** The exchange of the effects that a delivery causes. */
function exchangeAfter({ channel, sender }: Delivery): Exchange {
  const { origin, hops } = sender?.exchange ?? { origin: emptyChannel(channel).from, hops: 0 };
  return { origin, hops: hops + 1 };
}

function nameOf({ group, id }: Delivery): string {
  return `${group}:${id}`;
}

function fillAnswer(effects: Iterable<PendingEffect>): PendingEffect[] {
  const page: PendingEffect[] = [];
  let bytes = 0;
  for (const effect of effects) {
    page.push(effect);
    bytes += effect.bytes.length + effect.channel.length + effect.reason.length;
    if (bytes >= ANSWER_BYTES_MAX.value) break;
  }
  return page;
}

function* encodeRecords(head: Uint8Array, effects: readonly PendingEffect[]): Generator<Uint8Array> {
  yield head;
  for (const effect of effects) yield pendingCodec.encode(effect);
}
