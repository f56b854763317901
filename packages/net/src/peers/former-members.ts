/**
 * Decides when a node forgets a peer that is not a member and does not answer.
 *
 * 1. `recent`: the node probes the address for a second cluster, and gossips it.
 * 2. `fading`, after an hour: it probes rarely, and stops gossiping. So nodes that join do not inherit the address,
 *    and nodes that have forgotten it do not learn it again.
 * 3. `forgotten`, after a week: it has no link, and does not save the address.
 *
 * The start of the silence is saved as wall-clock time, because a node may restart every day.
 *
 * Invariants, by which a wrong clock or an old membership costs no availability:
 * - Only a peer that this node has already stopped dialling is forgotten.
 * - All steps are undone once the peer calls, answers, moves, or is a member again. For that, the address book keeps
 *   the address until the process ends. Later, the peer's call brings it.
 */
import { type Clock, untilBeatMs } from "@quorate/base";
import type { NodeAddress } from "@quorate/log";

const FADE_MS = 3_600_000;
const FORGET_MS = 7 * 86_400_000;
/** Longer than `PROBE_MS`, so that a peer that answers probes is heard between any two checks. */
const CHECK_MS = 15_000;

export interface SavedAddress extends NodeAddress {
  /** The wall-clock time since which the node has been a silent former member. */
  readonly silentSinceMs?: number;
}

type Stage = "recent" | "fading" | "forgotten";

interface FormerMembersOptions {
  readonly clock: Clock;
  readonly saved: readonly SavedAddress[];
  /** See `PeerTransportOptions.hasLeft`. */
  readonly hasLeft: (node: number) => boolean | null;
  /** Returns the peers that this node has stopped dialling. */
  readonly listUndialled: () => readonly number[];
  /** Called when the silence of these peers has begun or ended, or has reached another stage. */
  readonly onChange: (nodes: readonly number[]) => void;
}

export class FormerMembers {
  readonly #options: FormerMembersOptions;
  readonly #silences = new Map<number, { readonly sinceMs: number; readonly stage: Stage }>();
  readonly #heardSinceCheck = new Set<number>();
  #cancelCheck: (() => void) | null = null;

  constructor(options: FormerMembersOptions) {
    this.#options = options;
    for (const { node, silentSinceMs: sinceMs } of options.saved) {
      if (typeof sinceMs !== "number") continue;
      // Nothing is forgotten yet, because the peer may have been added again while this node was down.
      const stage = options.clock.wallMs() - sinceMs < FADE_MS ? "recent" : "fading";
      this.#silences.set(node, { sinceMs, stage });
    }
  }

  /** Also true for a forgotten peer. */
  hasFaded(node: number): boolean {
    return (this.#silences.get(node)?.stage ?? "recent") !== "recent";
  }

  isForgotten(node: number): boolean {
    return this.#silences.get(node)?.stage === "forgotten";
  }

  /** A configured peer stays in the file, because each restart would otherwise begin its week again. */
  selectToSave(addresses: readonly NodeAddress[], isConfigured: (node: number) => boolean): readonly SavedAddress[] {
    return addresses.flatMap((address): SavedAddress[] => {
      const silence = this.#silences.get(address.node);
      if (silence === undefined) return address.version > 0 ? [address] : [];
      if (silence.stage === "forgotten" && !isConfigured(address.node)) return [];
      return [{ ...address, silentSinceMs: silence.sinceMs }];
    });
  }

  noteAlive(node: number): void {
    this.#heardSinceCheck.add(node);
    if (this.#silences.delete(node)) this.#options.onChange([node]);
  }

  /** Schedules a check, unless there is nothing to check. */
  watch(): void {
    const { clock, listUndialled } = this.#options;
    if (this.#cancelCheck !== null || (this.#silences.size === 0 && listUndialled().length === 0)) return;
    this.#cancelCheck = clock.after(untilBeatMs(clock.nowMs(), CHECK_MS), () => {
      this.#cancelCheck = null;
      this.#check();
      this.watch();
    });
  }

  close(): void {
    this.#cancelCheck?.();
  }

  #check(): void {
    const { clock, hasLeft, listUndialled, onChange } = this.#options;
    const changed = [...this.#silences.keys()].filter((node) => hasLeft(node) === false);
    for (const node of changed) this.#silences.delete(node);
    for (const node of listUndialled()) {
      if (this.#heardSinceCheck.has(node) || hasLeft(node) !== true) continue;
      const nowMs = Math.floor(clock.wallMs());
      const last = this.#silences.get(node);
      // The clock may have been set back.
      const sinceMs = Math.min(last?.sinceMs ?? nowMs, nowMs);
      const stage = stageAfter(nowMs - sinceMs);
      if (stage === last?.stage && sinceMs === last.sinceMs) continue;
      this.#silences.set(node, { sinceMs, stage });
      changed.push(node);
    }
    this.#heardSinceCheck.clear();
    if (changed.length > 0) onChange(changed);
  }
}

function stageAfter(silentMs: number): Stage {
  if (silentMs >= FORGET_MS) return "forgotten";
  return silentMs >= FADE_MS ? "fading" : "recent";
}
