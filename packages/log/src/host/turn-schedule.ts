import type { Clock } from "@quorate/base";
import { DueTimes } from "./due-times.ts";

const NO_GROUPS: ReadonlyMap<number, boolean> = new Map();

/**
 * Schedules the turns of a host. Each turn visits only the groups that have something to do. So
 * idle groups cost no time.
 *
 * - Input wakes its group. Input includes calls, messages from peers, a report that the machine
 *   slept, and the end of a disk operation for the group.
 * - After each visit, a group says when it is due next, for example because of a heartbeat, an
 *   election or an expired session. Every tick (every `tickMs`) visits the groups that are due.
 * - Some events wake all groups: another node falls silent or returns, or a node announces changed
 *   limits or state machines, or that its disk is full.
 *
 * A group whose only input is a step of a slot (`wakeForSlot`) may take a short turn.
 *
 * If input failed to wake its group, the group might never handle it.
 * `test/log/host/groups.slow.test.ts` finds such a bug.
 */
export class TurnSchedule {
  readonly #clock: Clock;
  readonly #turn: () => void;
  readonly #dueTimes = new DueTimes();
  #isScheduled = false;
  #isTick = false;
  /** By group: whether only `wakeForSlot` has woken it. */
  #wokenGroups = new Map<number, boolean>();
  #areAllWoken = false;
  /** How many turns have begun. */
  turns = 0;
  /** How often a turn has visited a group. */
  visits = 0;

  constructor(clock: Clock, turn: () => void) {
    this.#clock = clock;
    this.#turn = turn;
  }

  /**
   * Makes sure that another turn runs soon. That turn visits a group only if another call wakes the
   * group.
   */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.endOfTurn(this.#turn);
  }

  /** Makes sure that another turn runs soon and visits `group`, because the group has input. */
  wakeGroup(group: number): void {
    this.#wokenGroups.set(group, false);
    this.wake();
  }

  /** Like `wakeGroup`, for a command, an `accept`, a vote, or the end of a write to the log. */
  wakeForSlot(group: number): void {
    if (!this.#wokenGroups.has(group)) this.#wokenGroups.set(group, true);
    this.wake();
  }

  /** Makes sure that another turn runs soon and visits all groups. */
  wakeAll(): void {
    this.visitAll();
    this.wake();
  }

  /** Makes the next call of `takeWoken` return all groups. Does not schedule a turn. */
  visitAll(): void {
    this.#areAllWoken = true;
  }

  /** Makes sure that another turn runs soon and visits the groups that are due. */
  tick(): void {
    this.#isTick = true;
    this.wake();
  }

  /**
   * Sets when `group` next needs a turn without any input, in milliseconds. Infinity means never.
   */
  setDue(group: number, dueMs: number): void {
    this.#dueTimes.set(group, dueMs);
  }

  /**
   * Must be called at the start of a turn. Every later call that wakes the host causes another
   * turn.
   */
  begin(): void {
    this.#isScheduled = false;
    this.turns += 1;
  }

  /**
   * Returns the groups that this turn must visit, and for each whether only `wakeForSlot` has woken it.
   * Some may have been closed meanwhile. Groups that are woken from now on are visited in the next turn.
   *
   * @param openGroups - all open groups.
   */
  takeWoken(openGroups: ReadonlyMap<number, unknown>, nowMs: number): ReadonlyMap<number, boolean> {
    if (this.#isTick) this.#wakeDueGroups(nowMs);
    if (this.#areAllWoken) for (const group of openGroups.keys()) this.#wokenGroups.set(group, false);
    const woken = this.#wokenGroups;
    this.#isTick = false;
    this.#areAllWoken = false;
    if (woken.size === 0) return NO_GROUPS;
    this.#wokenGroups = new Map();
    this.visits += woken.size;
    return woken;
  }

  #wakeDueGroups(nowMs: number): void {
    for (;;) {
      const group = this.#dueTimes.take(nowMs);
      if (group === null) return;
      this.#wokenGroups.set(group, false);
    }
  }
}
