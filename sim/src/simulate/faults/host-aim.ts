/**
 * Draws the faults for the steps of `processes`: their sends, receipts, disk writes and timers.
 *
 * 1. A run hits only some topics, so that it can hit those hard, and again and again.
 * 2. A step is likely to be hit if its process has not taken it for a while. So faults meet a leader as it begins to lead,
 *    and a vote as often as all heartbeats together.
 * 3. In many runs, a broadcast reaches only a bare majority in time, so that the replicas differ.
 * 4. Faults of processes are rationed, and only a few overlap, so that the protocol makes the progress that its bugs need.
 *
 * A database has no protocol to stall. It gets a few outages in any theme, often within a commit.
 *
 * Each draw is keyed by its step, so a run changes little if shrinking drops a fault.
 */
import type { HostStep } from "./host-step.ts";
import { hashText, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import { Random } from "../../world/facts/random.ts";
import type { AimedFault } from "../options.ts";
import type { Kind } from "./kinds/kind.ts";
import { drawLogUniform } from "./kinds/lengths.ts";
import { KINDS } from "./kinds/table.ts";
import type { Mix } from "./mix.ts";
import type { Roles } from "./roles.ts";

/** A process that has not taken a step for this long begins a new piece of work with it. */
const IDLE_MS = 120;
/** After a first volley, a run has at most one fault of a process in this time. */
const REFILL_MS = 200;
/** A fault before a connect or a read mostly keeps a request from its effect, and would use up the ration. */
const EARLY_SHARE = 0.3;
/** For the entries of one run, beside the faults of its theme. */
const SIGNALS_MAX = 3;
/** For the databases of one run. */
const OUTAGES_MAX = 2;
const OUTAGE_MS = { least: 100, most: 8_000 };
/** Multiply the run's rates at the commits of a database. One stall of a sync holds up all of them. */
const AT_COMMITS = { outages: 8, stalls: 0.2 };
const FAULT_MS_MAX = 10_000;
/** The assumed number of receivers of a first broadcast. */
const FIRST_FAN_OUT = 3;
/** Each use of the focus picks other topics. The kinds of message fault follow. */
const Focus = { process: 0, minority: 1, message: 2 } as const;

export class HostAim {
  readonly mix: Mix;
  readonly roles: Roles;
  readonly #seed: number;
  /** By process and topic: when the step was last taken, and how often since the process was idle. */
  readonly #bursts: Map<string, { lastMs: number; count: number }>[] = [];
  /** By process and topic: the latest broadcast, and the number of messages in the one before. */
  readonly #broadcasts: Map<string, { atMs: number; count: number; size: number }>[] = [];
  /** The delays of the timers that have fired, rounded up to powers of two. They hint at timeouts and leases. */
  readonly #timersMs: number[] = [];
  /** When the token bucket for faults of processes is full again. */
  #refilledAtMs = 0;
  #signals = 0;
  #outages = 0;
  #sequel: { readonly name: string; stepsLeft: number } | null = null;
  #lasting: { readonly fault: AimedFault; readonly endMs: number }[] = [];

  constructor(seed: number, mix: Mix, roles: Roles) {
    this.mix = mix;
    this.#seed = seed;
    this.roles = roles;
  }

  /** Returns the ordinary time of a message or a sync. Both are fast once the load has ended. */
  latencyMs({ client, site, count, moment }: HostStep, isLoaded: boolean): number {
    const mostMs = !isLoaded ? 1 : moment === "send" ? this.mix.linkMs : this.mix.diskMs;
    const fraction = keyedFraction(this.#seed, Purpose.frameDelay, client, hashText(site), count);
    // Many are fast, so that a whole round can overtake a slow one.
    return 0.2 + (mostMs - 0.2) * fraction ** 3;
  }

  /** Processes that start at the same instant would meet in few different orders. */
  startDelayMs(index: number): number {
    return this.mix.stagger * this.mix.linkMs * keyedFraction(this.#seed, Purpose.clockStart, index) ** 2;
  }

  noteTimer(ms: number): void {
    if (ms > 16 && ms <= FAULT_MS_MAX && !this.#timersMs.includes(ms)) this.#timersMs.push(ms);
  }

  draw(step: HostStep, nowMs: number): AimedFault | undefined {
    const { client, site, count, moment, name, peer } = step;
    const { sequelKinds, sequelRate, thinKinds, movesPartition, scaleMs } = this.mix;
    const random = new Random(this.#seed + 2 ** 32 * (client + 64 * count), site);
    if (moment === "send") this.roles.noteSend(name, peer, nowMs);
    const outage = this.#drawOutage(step, random);
    if (outage !== undefined) return outage;
    const missesBroadcast = moment === "send" && step.operation === undefined && this.#missesBroadcast(step, nowMs);
    const isSequel = !this.#isSpared(step) && this.#sequel?.name === name && this.#sequel.stepsLeft-- === 0;
    const ofProcess = isSequel ? random.pick(sequelKinds) : this.#drawForProcess(step, random, nowMs);
    const kind = ofProcess ?? (missesBroadcast ? random.pick(thinKinds) : this.#drawForOperation(step, random));
    if (kind === undefined) return undefined;
    const healsOthers = movesPartition && isPartition(kind);
    const choice = 2 * random.below(2 ** 29) + Number(healsOthers);
    const fault = { client, site, count, kind, ms: Math.ceil(this.#drawMs(kind, random, isSequel)), choice };
    if (ofProcess === undefined) return fault;
    if (!isSequel && peer !== "" && sequelKinds.length > 0 && random.fraction() < sequelRate)
      this.#sequel = { name: peer, stepsLeft: 1 + random.below(3) };
    if (healsOthers) this.#lasting = this.#lasting.filter((each) => !isPartition(each.fault.kind));
    const lastsMs = KINDS[kind].lasts === "an-instant" ? scaleMs / 4 : fault.ms;
    this.#lasting.push({ fault, endMs: nowMs + lastsMs });
    return fault;
  }

  #drawOutage({ client, site, count, moment, name }: HostStep, random: Random): AimedFault | undefined {
    const { databaseKinds, databaseRate } = this.mix;
    if (!this.roles.databases.includes(name) || this.roles.spared.includes(name)) return undefined;
    if (databaseKinds.length === 0 || this.#outages === OUTAGES_MAX) return undefined;
    const chance = ((moment === "write" ? AT_COMMITS.outages : 1) * databaseRate) / Math.sqrt(count);
    if (random.fraction() >= chance) return undefined;
    this.#outages += 1;
    const ms = Math.ceil(drawLogUniform(random, OUTAGE_MS.least, OUTAGE_MS.most));
    return { client, site, count, kind: random.pick(databaseKinds), ms, choice: 2 * random.below(2 ** 29) };
  }

  #drawForProcess(step: HostStep, random: Random, nowMs: number): Kind | undefined {
    const { moment, topic, name } = step;
    const { processKinds, processRate, focus, payloadFocus, huntsLeaders, huntsReplies } = this.mix;
    if (this.#isSpared(step)) return undefined;
    if (this.#drawsSignal(step, random, nowMs)) return "sigterm";
    if (processKinds.length === 0) return undefined;
    const isAtReply = moment === "sent" || step.operation === "write";
    if (huntsReplies && (!isAtReply || !this.roles.mayBeReplica(name))) return undefined;
    // The message may promise what the disk does not have yet.
    const isExposed = moment === "sent" && step.hasUnsyncedWrites && processKinds.includes("power-cut");
    const share = isExposed ? 0.8 : topic.includes(" with ") ? payloadFocus : focus;
    if (!this.#isInFocus(topic, Focus.process, share)) return undefined;
    const rate = step.operation === "read" || step.operation === "connect" ? EARLY_SHARE * processRate : processRate;
    if (random.fraction() >= rate * this.#noveltyOf(step, nowMs)) return undefined;
    // Most services have no leader.
    const isOfService = step.operation !== undefined || step.isAtFile === true;
    const needsLeader = huntsLeaders && (!isOfService || this.roles.hasLeader(nowMs));
    if (needsLeader && !this.roles.leads(name, nowMs)) return undefined;
    const kind = isExposed ? "power-cut" : random.pick(processKinds);
    // A partition matters only from the next send on.
    if (isPartition(kind) && moment !== "send" && (moment !== "sent" || huntsLeaders)) return undefined;
    return this.#takeRation(kind, step, nowMs) ? kind : undefined;
  }

  /** A signal arrives after its step, so at a read it meets the work that has just begun. */
  #drawsSignal(step: HostStep, random: Random, nowMs: number): boolean {
    const { signalRate } = this.mix;
    if (signalRate === 0 || !this.roles.entries.includes(step.name)) return false;
    const rate = step.operation === "read" ? signalRate : signalRate / 4;
    if (this.#signals === SIGNALS_MAX || random.fraction() >= rate || !this.#takeRation("sigterm", step, nowMs))
      return false;
    this.#signals += 1;
    return true;
  }

  /** Whether the faults of the theme leave its process alone. */
  #isSpared({ name, isOfClient = false }: HostStep): boolean {
    return isOfClient || this.roles.spared.includes(name) || this.roles.databases.includes(name);
  }

  #takeRation(kind: Kind, { client }: HostStep, nowMs: number): boolean {
    const { movesPartition, overlapMax, volley } = this.mix;
    const healsOthers = movesPartition && isPartition(kind);
    this.#lasting = this.#lasting.filter(({ endMs }) => endMs > nowMs);
    if (this.#lasting.some(({ fault }) => fault.client === client)) return false;
    const staying = this.#lasting.filter(({ fault }) => !(healsOthers && isPartition(fault.kind)));
    if (staying.length >= overlapMax || this.#refilledAtMs - nowMs > (volley - 1) * REFILL_MS) return false;
    this.#refilledAtMs = Math.max(this.#refilledAtMs, nowMs) + REFILL_MS;
    return true;
  }

  #drawForOperation({ moment, topic, operation, name }: HostStep, random: Random): Kind | undefined {
    const { stallRate, slowCommitRate, messageKinds, messageRate } = this.mix;
    if (moment === "write") {
      const isDatabase = this.roles.databases.includes(name);
      if (isDatabase && topic === "commit") return random.fraction() < slowCommitRate ? "slow-commit" : undefined;
      return random.fraction() < (isDatabase ? AT_COMMITS.stalls : 1) * stallRate ? "slow-disk" : undefined;
    }
    if (moment !== "send") return undefined;
    if (operation !== undefined) return this.#drawForConnection(operation, topic, random);
    return messageKinds.find(
      (_, index) => random.fraction() < messageRate && this.#isInFocus(topic, Focus.message + index, 0.7),
    );
  }

  #drawForConnection(operation: HostStep["operation"], topic: string, random: Random): Kind | undefined {
    const { connectionKinds, connectionRate } = this.mix;
    return connectionKinds.find((kind, index) => {
      const definition = KINDS[kind].atProcesses!;
      if (definition.family !== "connection" || !definition.before.some((each) => each === operation)) return false;
      return (
        random.fraction() < connectionRate * definition.share && this.#isInFocus(topic, Focus.message + index, 0.7)
      );
    });
  }

  #missesBroadcast({ client, topic }: HostStep, nowMs: number): boolean {
    const { thinRate, thinKinds } = this.mix;
    if (thinRate === 0 || thinKinds.length === 0) return false;
    const broadcasts = (this.#broadcasts[client] ??= new Map());
    const broadcast = broadcasts.getOrInsert(topic, { atMs: nowMs, count: 0, size: FIRST_FAN_OUT });
    if (broadcast.atMs < nowMs) Object.assign(broadcast, { atMs: nowMs, count: 0, size: broadcast.count });
    const { size } = broadcast;
    const index = broadcast.count++;
    const draw = (purpose: number): number =>
      keyedFraction(this.#seed, Purpose.frameLoss, client, Math.floor(1000 * nowMs), purpose);
    if (size < 2 || draw(0) >= thinRate) return false;
    const isInMinority = (index + Math.floor(draw(1) * size)) % size < Math.floor(size / 2);
    // Such a broadcast leaves behind votes for a value that is not chosen.
    const reachesOnlyMinority = this.#isInFocus(topic, Focus.minority, 0.35) && draw(2) < 0.5;
    return isInMinority !== reachesOnlyMinority;
  }

  #isInFocus(topic: string, use: number, share: number): boolean {
    return keyedFraction(this.#seed, Purpose.swarm, hashText(topic), use) < share;
  }

  /** From 0 to 1. */
  #noveltyOf({ client, topic }: HostStep, nowMs: number): number {
    const bursts = (this.#bursts[client] ??= new Map());
    const burst = bursts.get(topic) ?? { lastMs: -Infinity, count: 0 };
    const idleMs = nowMs - burst.lastMs;
    burst.count = idleMs >= IDLE_MS ? 1 : burst.count + 1;
    burst.lastMs = nowMs;
    bursts.set(topic, burst);
    return Math.min(1, Math.max(2 / burst.count, idleMs / (4 * IDLE_MS)));
  }

  #drawMs(kind: Kind, random: Random, isSequel: boolean): number {
    const { quickShare, linkMs, huntsLeaders, scaleMs } = this.mix;
    const between = (least: number, most: number): number => drawLogUniform(random, least, most);
    const scaledMs = (): number => {
      const usesTimer = this.#timersMs.length > 0 && random.fraction() < 0.3;
      return Math.min(
        FAULT_MS_MAX,
        usesTimer ? random.pick(this.#timersMs) * between(0.7, 2.5) : scaleMs * between(0.4, 2.5),
      );
    };
    // The others need time to elect another leader.
    const electionMs = (): number => (huntsLeaders ? Math.max(0, ...this.#timersMs) * between(0.7, 2) : 0);
    const outageMs = (): number => Math.min(FAULT_MS_MAX, Math.max(scaledMs(), electionMs()));
    return KINDS[kind].atProcesses!.drawMs(random, {
      outageMs,
      delayMs: () => (random.fraction() < 0.7 ? linkMs * between(0.5, 4) + between(1, 150) : scaledMs()),
      downtimeMs: () => (!isSequel && random.fraction() < quickShare ? 1 : outageMs()),
    });
  }
}

function isPartition(kind: Kind): boolean {
  return KINDS[kind].atProcesses?.family === "partition";
}
