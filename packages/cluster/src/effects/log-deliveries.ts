import { Knob, QuorateError } from "@quorate/base";
import {
  EFFECTS_MACHINE,
  effectsAnswers,
  effectsQueries,
  type PendingEffect,
  routingKeyOfTarget,
} from "@quorate/keyed";
import { routerOf } from "@quorate/client";
import { cursorKey } from "@quorate/kv";
import type { Replica } from "@quorate/log";
import { type CallOptions, LOG } from "@quorate/machine";
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import { EffectAppender, type Quorate } from "@quorate/sdk";
import { callEffects, queryEffects } from "../runtime/group-calls.ts";
import { readLocally } from "../runtime/read-locally.ts";
import { hasStandby } from "../standby/wait-for-standby.ts";

const ROUND_BYTES_MAX = new Knob("effects.roundBytesMax", 4 << 20);
const ROUND_EFFECTS_MAX = new Knob("effects.roundEffectsMax", 40_000);
/** For a log without an appender, a round needs two more reads. */
const APPENDERS_MAX = new Knob("effects.appendersMax", 10_000);
/** These end by themselves, or once the appender has read the log again. */
const PASSING = ["backup-pause", "cursor-moved", "log-ends-earlier"] as const;

type Outcome = "done" | QuorateError;

/** Delivers the appends of one group to their logs (rules 71 to 74). */
export class LogDeliveries {
  readonly #replica: Replica;
  readonly #options: CallOptions;
  /** By log, the least recently used first. */
  readonly #appenders = new Map<string, EffectAppender>();

  constructor(replica: Replica, options: CallOptions) {
    this.#replica = replica;
    this.#options = options;
  }

  /** Returns the effects of one round, from `first` on. Rounds grow with the backlog, so that a log keeps up. */
  async readChannel(first: PendingEffect): Promise<readonly PendingEffect[]> {
    const round = [first];
    for (let bytes = 0; bytes < ROUND_BYTES_MAX.value && round.length < ROUND_EFFECTS_MAX.value;) {
      const query = effectsQueries.encode({ kind: "channel", id: round.at(-1)!.id });
      const { effects } = effectsAnswers.decode((await readLocally(this.#replica, EFFECTS_MACHINE, query)).bytes);
      if (effects.length <= 1) break;
      for (const effect of effects.slice(1)) {
        round.push(effect);
        bytes += effect.bytes.length;
      }
    }
    return round;
  }

  /** Returns the outcomes of the first effects. The others can simply be sent again. */
  async deliver(quorate: Quorate, log: string, effects: readonly PendingEffect[]): Promise<Outcome[]> {
    const hasUsed = (id: number): Promise<boolean> => this.#hasUsed(quorate, id);
    const { doneTo, error } = await this.#appenderOf(log).append(quorate.log(log), effects, hasUsed, this.#options);
    const outcomes = effects.filter(({ id }) => id <= doneTo).map((): Outcome => "done");
    if (outcomes.length > 0 && hasStandby(this.#replica)) await this.#awaitStandby(quorate, log);
    if (error === null || PASSING.some((reason) => error.innerReason === reason)) return outcomes;
    if (error.code !== "BAD_COMMAND") return [...outcomes, error];
    const message = `the group of the log may not be upgraded yet. See: quorate upgrade status (${error.message})`;
    return [...outcomes, new QuorateError("NOT_ACTIVE", message, { outcome: "not-applied" })];
  }

  #appenderOf(log: string): EffectAppender {
    const appenders = this.#appenders;
    const appender = appenders.get(log) ?? new EffectAppender(this.#replica.group);
    appenders.delete(log);
    appenders.set(log, appender);
    if (appenders.size > APPENDERS_MAX.value) appenders.delete(appenders.keys().next().value!);
    return appender;
  }

  /** Both reads are linearizable, because another leader may have delivered what this replica has not applied yet. */
  async #hasUsed(quorate: Quorate, id: number): Promise<boolean> {
    const { group } = this.#replica;
    const pending = await queryEffects(
      quorate,
      group,
      { kind: "list", after: id - 1, onlyFailed: false },
      this.#options,
    );
    if (pending.effects[0]?.id === id) return true;
    return (await queryEffects(quorate, group, { kind: "finished", ids: [id] }, this.#options)).ids.length > 0;
  }

  /**
   * A failover must not keep the settlement and lose the entries (standby rule 12). A leader answers each command of
   * `quorate.effects` only once its standby has caught up, also this one, which changes nothing.
   */
  async #awaitStandby(quorate: Quorate, log: string): Promise<void> {
    const key = routingKeyOfTarget(LOG, log) + cursorKey(this.#replica.group);
    const { group } = await routerOf(quorate.client).locate(KEYSPACE_MACHINE, key, this.#options);
    await callEffects(quorate, group, { kind: "settle", doneTo: 0, failure: null }, this.#options);
  }
}
