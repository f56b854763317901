/** The messages of `quorate.effects`. */
import {
  type Check,
  checkBoolean,
  checkList,
  checkNullable,
  checkNumber,
  checkText,
  checkTuple,
  type Codec,
  commandUnion,
  type Conversion,
  expectText,
  laterField,
  listField,
  messageCodec,
  nameField,
  objectField,
  optionalField,
  unionField,
  type VersionedField,
} from "@quorate/base";
import { addressOf, type Effect, type InnerCommand, routeOf } from "@quorate/machine";
import { checkAnyBytes, checkGroup, checkId, checkMs, checkNatural, nullableField } from "../transactions/fields.ts";

export const EFFECTS_MACHINE = "quorate.effects";
/** The first version with budgets for senders, targets and exchanges (rules 51 and 52). */
export const BUDGETS_SINCE = 2;

export interface EffectId {
  readonly group: number;
  readonly id: number;
}

/** Where an effect comes from that another effect has caused. */
export interface Exchange {
  /** The room that sent the first effect, as `MACHINE@KEY`. */
  readonly origin: string;
  /** The number of deliveries that have led to this effect. */
  readonly hops: number;
}

export interface PendingEffect extends Effect {
  /** Rises within a group, and is never used again, even after a restore. */
  readonly id: number;
  /** Set for a barrier, which has no bytes: the last effect that the sender left in its previous group. */
  readonly awaits: EffectId | null;
  /** The failed attempts to deliver it, and why the last one failed. */
  readonly failures: number;
  readonly reason: string;
  /** The log time of the next attempt; 0 if it need not wait. */
  readonly retryMs: number;
  /** Absent unless a delivery has caused it, and in the answers to `list`. */
  readonly exchange?: Exchange | undefined;
}

export interface Delivery extends Effect, EffectId {
  readonly kind: "deliver";
  /** The revision of `group` at which the effect was pending. */
  readonly asOf: number;
  /** The effect before it in its channel at that revision; 0 if there was none. */
  readonly after: number;
  /** The version of the target that the command needs. Replicas with older code could not tell. */
  readonly version: number;
  /** `load` is that of the channel in `group` (rule 51). Absent unless both groups have budgets. */
  readonly sender?: { readonly load: number; readonly exchange: Exchange | null } | undefined;
}

/** A route in which null stands for any machine or key. */
export type RoutePattern = readonly [string | null, string | null, string | null, string | null];

/** Rooms of one machine. All queues count as one span. */
export interface TargetSpan {
  readonly machine: string;
  readonly from: string;
  readonly end: string;
}

export interface Failure {
  readonly id: number;
  readonly reason: string;
  readonly pauseMs: number;
}

export type EffectsCommand =
  | Delivery
  /** Removes the effect `doneTo` and those before it in its channel; 0 removes none. */
  | { readonly kind: "settle"; readonly doneTo: number; readonly failure: Failure | null }
  /** Deletes the receipts of effects that `group` no longer had at its revision `asOf`. */
  | { readonly kind: "forget"; readonly group: number; readonly asOf: number; readonly ids: readonly number[] }
  | { readonly kind: "retry"; readonly id: number }
  | { readonly kind: "drop"; readonly id: number }
  /** These two return the number of effects that they have released or deleted. */
  | { readonly kind: "retry-all"; readonly pattern: RoutePattern }
  | { readonly kind: "drop-all"; readonly pattern: RoutePattern }
  /** For backups of the main group. Keyed groups pause by `quorate.ranges`. */
  | { readonly kind: "pause"; readonly id: string; readonly ttlMs: number }
  | { readonly kind: "resume"; readonly id: string };

/**
 * `later`: send it again. `absent`: there is no such failed effect or pause. `skipped`: the replicas have
 * just skipped a copy of this delivery, so another one might stop them again.
 */
export type EffectsResult = "done" | "later" | "absent" | "skipped" | number;

/** Asks for the first effects of channels that need not wait. Only the node itself sends it (rule 53). */
export interface NextQuery {
  readonly kind: "next";
  /** For fresh channels, and again for failed ones. */
  readonly limit: number;
  /** Channels are left out if they begin with one of `busy`, lead to `fullSpans`, or belong in one of `fullLanes`. */
  readonly busy: readonly number[];
  readonly fullSpans: readonly TargetSpan[];
  readonly fullLanes: readonly string[];
}

export type EffectsQuery =
  | NextQuery
  | { readonly kind: "list"; readonly after: number; readonly onlyFailed: boolean }
  /** The effect `id`, and those after it in its channel. Only the node itself sends it, for appends. */
  | { readonly kind: "channel"; readonly id: number }
  | { readonly kind: "receipts"; readonly group: number }
  /** Which of these effects were delivered or dropped. */
  | { readonly kind: "finished"; readonly ids: readonly number[] };

export interface EffectsAnswer {
  readonly pending: number;
  readonly failed: number;
  /** The groups for whose effects this one has receipts. */
  readonly sources: readonly number[];
  readonly effects: readonly PendingEffect[];
  readonly ids: readonly number[];
  /** For each of `effects`, in an answer to `next` of a log with budgets. */
  readonly backlogs?: readonly Backlog[] | undefined;
}

/** What waits together with an effect. */
export interface Backlog {
  readonly load: number;
  /** The effects of its exchange in this group. Large ones count as several. */
  readonly exchangeSize: number;
}

export function versionForEffects(command: EffectsCommand): number {
  return effectsCommandKinds.versionOf(command, "effects");
}

export function effectsAddress(command: EffectsCommand): string {
  return addressOf(EFFECTS_MACHINE, versionForEffects(command));
}

export function matchesRoute(pattern: RoutePattern, channel: string): boolean {
  return routeOf(channel).every((part, index) => part === (pattern[index] ?? part));
}

const anyText = checkText(Infinity);
export const checkChannel: Check<string> = (value) => {
  routeOf(expectText(value, Infinity));
  return value as string;
};
const checkIds = checkList(checkNatural, Infinity);
/** Decoded bytes may be a view of a whole batch. */
const ownBytes: Check<Uint8Array> = (value) => checkAnyBytes(value).slice();

const checkAmount = checkNumber(0, Number.MAX_SAFE_INTEGER);
const anyPart = checkNullable(anyText);
const checkPattern = checkTuple(anyPart, anyPart, anyPart, anyPart);
const exchangeField = objectField<Exchange>({ origin: anyText, hops: checkNatural });
const spanField = objectField<TargetSpan>({ machine: anyText, from: anyText, end: anyText });

export const pendingField: Conversion<PendingEffect> = objectField<PendingEffect>({
  id: checkNatural,
  channel: anyText,
  bytes: ownBytes,
  awaits: nullableField(objectField<EffectId>({ group: checkGroup, id: checkNatural })),
  failures: checkNatural,
  reason: anyText,
  retryMs: checkMs,
  exchange: optionalField(exchangeField),
});

export const effectLists: Codec<readonly Effect[]> = messageCodec(
  listField(objectField<Effect>({ channel: anyText, bytes: ownBytes }), Infinity),
);

const failureField = objectField<Failure>({ id: checkNatural, reason: checkText(1_000), pauseMs: checkNatural });

export const effectsCommandKinds: VersionedField<EffectsCommand, "effects"> = /* @__PURE__ */ createCommandKinds();

/** Functions create the large codecs, so that bundlers can drop them from clients. */
function createCommandKinds(): VersionedField<EffectsCommand, "effects"> {
  return commandUnion<EffectsCommand, "effects">({
    deliver: {
      number: 1,
      since: { effects: 1 },
      fields: {
        group: checkGroup,
        id: checkNatural,
        asOf: checkNatural,
        after: checkNatural,
        version: checkNatural,
        channel: checkChannel,
        bytes: checkAnyBytes,
        sender: laterField(
          { effects: BUDGETS_SINCE },
          objectField<NonNullable<Delivery["sender"]>>({ load: checkAmount, exchange: nullableField(exchangeField) }),
        ),
      },
    },
    settle: {
      number: 2,
      since: { effects: 1 },
      fields: { doneTo: checkNatural, failure: nullableField(failureField) },
    },
    forget: { number: 3, since: { effects: 1 }, fields: { group: checkGroup, asOf: checkNatural, ids: checkIds } },
    retry: { number: 4, since: { effects: 1 }, fields: { id: checkNatural } },
    drop: { number: 5, since: { effects: 1 }, fields: { id: checkNatural } },
    pause: { number: 6, since: { effects: 1 }, fields: { id: checkId, ttlMs: checkNatural } },
    resume: { number: 7, since: { effects: 1 }, fields: { id: checkId } },
    "retry-all": { number: 8, since: { effects: BUDGETS_SINCE }, fields: { pattern: checkPattern } },
    "drop-all": { number: 9, since: { effects: BUDGETS_SINCE }, fields: { pattern: checkPattern } },
  });
}

export const effectsCommands: Codec<EffectsCommand> = /* @__PURE__ */ messageCodec(effectsCommandKinds);

const verdictField = nameField({ done: 1, later: 2, absent: 3, skipped: 4 });
const checkCount = checkTuple(checkNatural);

export const effectsResults: Codec<EffectsResult> = messageCodec<EffectsResult>({
  encode: (result) => (typeof result === "number" ? [result] : verdictField.encode(result)),
  decode: (item) => (Array.isArray(item) ? checkCount(item)[0] : verdictField.decode(item)),
});

export const effectsQueries: Codec<EffectsQuery> = /* @__PURE__ */ createQueryCodec();

function createQueryCodec(): Codec<EffectsQuery> {
  return messageCodec(
    unionField<EffectsQuery>({
      list: [2, { after: checkNatural, onlyFailed: checkBoolean }],
      receipts: [3, { group: checkGroup }],
      finished: [4, { ids: checkIds }],
      channel: [6, { id: checkNatural }],
      next: [
        5,
        {
          limit: checkNatural,
          busy: checkIds,
          fullSpans: listField(spanField, Infinity),
          fullLanes: checkList(anyText, Infinity),
        },
      ],
    }),
  );
}

export const effectsAnswers: Codec<EffectsAnswer> = /* @__PURE__ */ createAnswerCodec();

function createAnswerCodec(): Codec<EffectsAnswer> {
  return messageCodec(
    objectField<EffectsAnswer>({
      pending: checkNatural,
      failed: checkNatural,
      sources: checkIds,
      effects: listField(pendingField, Infinity),
      ids: checkIds,
      backlogs: optionalField(
        listField(objectField<Backlog>({ load: checkAmount, exchangeSize: checkAmount }), Infinity),
      ),
    }),
  );
}

/** Returns the command or job that a delivery carries. */
export function innerOfEffect(effect: EffectsCommand): readonly InnerCommand[] {
  return effect.kind === "deliver" ? [{ address: routeOf(effect.channel)[2], command: effect.bytes }] : [];
}
