import type { Applier } from "../apply/applier.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { AppliedFile, Era } from "../context/applied-file.ts";

const UNKNOWN = "";
const FOLLOW_STEPS = 'follow "Change the version of Node.js" in docs/operating/upgrading.md';

type Context = Pick<ReplicaContext, "group" | "directory" | "isTrusted">;

/**
 * Records the results of a replica, and compares a replay with what the previous process recorded
 * (rule 29). Seals do the same for states, but they lag far behind if the state is large.
 */
export class ReplayCheck {
  readonly #context: Context;
  readonly #file: AppliedFile;
  readonly #applier: Applier;
  /** In ascending order of slots. */
  readonly #earlier: readonly Era[];
  /** The record that the replay has yet to confirm. It stays in the file until then. */
  #expected: { readonly slot: number; readonly digest: number } | null = null;
  #hasWarned = false;

  /** @param startSlot - the highest slot that the disk knew when the replica started. */
  constructor(context: Context, file: AppliedFile, applier: Applier, startSlot: number) {
    this.#context = context;
    this.#file = file;
    this.#applier = applier;
    const [slot, digest, nodeJs, earlier] = file.get(context.group) ?? [0, 0, UNKNOWN, []];
    const eras: readonly Era[] = nodeJs === file.options.nodeJs ? earlier : [...earlier, [startSlot, nodeJs]];
    // A record of slots that the disk does not know may be that of an earlier replica.
    const isInLog = (each: number): boolean => each > applier.appliedTo && each <= startSlot;
    this.#earlier = eras.filter(([slotTo]) => isInLog(slotTo));
    applier.inheritedTo = this.#earlier.findLast(([, each]) => each === UNKNOWN)?.[0] ?? 0;
    if (isInLog(slot)) this.#expected = { slot, digest };
    this.#store(this.#expected?.slot ?? 0, this.#expected?.digest ?? 0);
  }

  /** Whether the replay has yet to reach the recorded results. A checkpoint could then keep wrong ones for good. */
  get isPending(): boolean {
    return this.#expected !== null && this.#expected.slot > this.#applier.appliedTo;
  }

  /** Must be called after each entry. Returns false if the results differ from the recorded ones. */
  entryApplied(): boolean {
    const { appliedTo, auditedSlot, digest } = this.#applier;
    if (auditedSlot === appliedTo && this.#earlier.length > 0) this.#warnOfOtherNodeJs(appliedTo);
    const expected = this.#expected;
    if (expected !== null && expected.slot > appliedTo) return true;
    if (expected?.slot === appliedTo && expected.digest !== digest && !this.#context.isTrusted) return false;
    this.#expected = null;
    // Only the application's machines cause further writes while the node runs.
    if (expected !== null || auditedSlot === appliedTo) this.record();
    return true;
  }

  /** Records the present results. */
  record(): void {
    const { appliedTo, digest } = this.#applier;
    if ((this.#expected?.slot ?? -1) < appliedTo) this.#store(appliedTo, digest);
  }

  /** Withdraws the results of this process, so that a corrected release can replay the log. */
  diverged(): void {
    if (this.#expected === null) this.#store(0, 0);
  }

  /** Says whether Node.js may have caused a difference from `slot` on; empty if nothing points to it. */
  describeOtherNodeJs(slot: number): string {
    const { nodeJs } = this.#file.options;
    const others = this.#earlier.filter(([slotTo, each]) => slotTo >= slot && each !== nodeJs).map(([, each]) => each);
    const earlier = others.find((each) => each !== UNKNOWN);
    const peer = this.#context.directory.findOtherNodeJs();
    const likely = `The likely cause is the version of Node.js: this node runs Node.js ${nodeJs}, and`;
    const advice = `Start all nodes with the earlier one, and ${FOLLOW_STEPS}`;
    if (earlier !== undefined) return `${likely} ran ${earlier} at these entries. ${advice}`;
    if (peer !== null) return `${likely} node ${peer.node} runs ${peer.nodeJs}. ${advice}`;
    if (others.length === 0) return "";
    return `If the release that stored these entries ran another Node.js than ${nodeJs}, that is the likely cause. ${advice}`;
  }

  #warnOfOtherNodeJs(slot: number): void {
    const { nodeJs, warn } = this.#file.options;
    const earlier = this.#earlier.find(([slotTo]) => slotTo >= slot)?.[1] ?? UNKNOWN;
    if (this.#hasWarned || earlier === UNKNOWN || earlier === nodeJs) return;
    this.#hasWarned = true;
    warn(
      `group ${this.#context.group} replays commands with Node.js ${nodeJs} that ran with ${earlier}. If a machine uses ** or Math, ` +
        `their results may change. To avoid a replay, ${FOLLOW_STEPS}`,
    );
  }

  #store(slot: number, digest: number): void {
    this.#file.set(this.#context.group, [slot, digest, this.#file.options.nodeJs, this.#earlier]);
  }
}
