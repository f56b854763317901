import { describeThrown, nameNodes, QuorateError } from "@quorate/base";
import {
  type Activation,
  belongsToApplication,
  type Composite,
  SESSION_MACHINE,
  type SupportedMachine,
} from "@quorate/machine";
import { type Ballot, type Member, type Members, quorumOf } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import { noLeader } from "../../errors.ts";
import type { CallbackQueue } from "../context/callback-queue.ts";
import { findCommonVersions, type MachineVersion, findNewerVersions, supports } from "./common-versions.ts";

/** What `Upgrades` needs from its replica. */
export interface UpgradeContext {
  readonly group: number;
  /** The id of this node. */
  readonly node: number;
  readonly callbacks: CallbackQueue;
  /**
   * Whether new versions are activated as soon as all voters of this group and of the main group
   * support them. If false, only `activate` does it.
   */
  readonly upgradesAutomatically: boolean;
  composite(): Composite;
  members(): Members;
  /** Why the step of an upgrade of `machine` has failed in this process, which does not propose it again. */
  findStepFailure?(machine: string): string | undefined;
  /** Whether this leader has proposed batches that it has not applied yet. */
  hasUndecided?(): boolean;
  /** Whether this state may be wrong. A new version would then keep the old code from replaying the log (stop rules 5 and 8). */
  isDisputed?(): boolean;
  /** Called if a machine throws while it makes its initial state or the input of its upgrade, or in the dry run. */
  onUnprepared(machine: string, version: number, thrown: unknown): void;
  /** See `ReplicaContext.mainMembers`. */
  mainMembers(): Members | null;
  /**
   * The state machines that a member announced; null if it announced nothing since this process
   * started.
   */
  machinesOf(member: Member): readonly SupportedMachine[] | null;
  /** The node that a client should ask if this node does not lead; 0 if none is known. */
  leader(): number;
}

/** Versions of state machines that are not in force yet, as the leader sees them. */
export interface PendingUpgrade {
  /** The versions that a member supports and that are not in force, such as `jobs 2, kv 3`. */
  readonly versions: string;
  /**
   * Members that may not support all of these versions: they run an older release, or have
   * announced nothing yet.
   */
  readonly lacking: readonly number[];
  /** The versions that the leader does not activate, because their machine has thrown this error. */
  readonly failures: readonly { readonly machine: string; readonly version: number; readonly error: string }[];
}

/**
 * Delay before an activation is proposed again, if the new version is not in force by then. The
 * batch that contained the activation may have been void, that is, chosen but without effect (rule
 * 9).
 */
const ACTIVATION_RETRY_MS = 1_000;
/**
 * Time between two checks for an upgrade. An upgrade may be pending for days, and a check in each
 * turn would cost too much.
 */
const UPGRADE_CHECK_MS = 10;
/**
 * Time until the next check of an idle group with a pending upgrade. A change of the members of the
 * main group causes no turn of the other groups.
 */
const IDLE_CHECK_MS = 1_000;
/** The state changes between two proposals, so each needs its dry run. But a slow one could cost the leadership in every term. */
const DRY_RUNS_MAX = 3;
const NO_ACTIVATIONS: readonly Activation[] = [];
const NO_FAILURES: ReadonlyMap<string, string> = new Map();

/** An operator's call of `activate`. */
interface ActivationRequest {
  readonly force: boolean;
  readonly done: Done;
}

/**
 * Activates new versions of state machines while this node leads.
 *
 * An `upgrade` that throws in its step halts the group until every member has renounced that step (rule 28). So the leader
 * first runs that of a machine of the application on a copy, and proposes no version that fails this dry run:
 * 1. The log's own version comes first, because its rules decide what a machine may do.
 * 2. The leader holds back commands until it has applied its batches. So the copy has the state that the step will meet.
 * 3. It makes the dry run, and proposes the activation in the same turn.
 */
export class Upgrades {
  /** Whether the leader must propose nothing, because a dry run waits for its undecided batches. */
  holdsBatches = false;
  readonly #context: UpgradeContext;
  #openBallot: Ballot = 0;
  /** False if this node does not lead, or if all versions that it supports are in force. */
  #mustCheckForUpgrades = false;
  #nextCheckMs = -Infinity;
  /**
   * When `turn` must be called next, even if there is no input. Announcements and membership
   * changes of this group cause a turn themselves.
   */
  dueMs: number = Infinity;
  #proposedMs = -Infinity;
  #activationRequests: ActivationRequest[] = [];
  /** The activations of the last proposal. */
  #proposed: readonly MachineVersion[] = [];
  /** By machine: what it has thrown before a proposal. Only an operator's `activate` makes this process try again. */
  #failures: ReadonlyMap<string, string> = NO_FAILURES;
  /** One item for each dry run that has passed. */
  #passed: readonly MachineVersion[] = [];

  constructor(context: UpgradeContext) {
    this.#context = context;
  }

  /**
   * Starts looking for upgrades. Call when this node leads in `openBallot` and has applied
   * everything that was chosen before.
   */
  startLeading(openBallot: Ballot): void {
    this.#openBallot = openBallot;
    this.#mustCheckForUpgrades = true;
    this.#nextCheckMs = -Infinity;
    this.#proposedMs = -Infinity;
  }

  /** Refuses the waiting calls of `activate`, since only the leader can serve them. */
  stopLeading(): void {
    this.#openBallot = 0;
    this.holdsBatches = false;
    this.#mustCheckForUpgrades = false;
    const { group, callbacks, leader } = this.#context;
    for (const { done } of this.#activationRequests.splice(0))
      callbacks.refuse(done, noLeader(group, leader(), "unknown", null));
  }

  /**
   * Activates new versions of the state machines on an operator's request (see `Replica.activate`).
   */
  activate(force: boolean, done: Done): void {
    const { group, callbacks, leader } = this.#context;
    if (this.#openBallot === 0) return callbacks.refuse(done, noLeader(group, leader(), "not-applied", null));
    this.#mustCheckForUpgrades = true;
    this.#nextCheckMs = -Infinity;
    this.#proposedMs = -Infinity;
    this.#failures = NO_FAILURES;
    this.#activationRequests.push({ force, done });
  }

  /** Returns the versions that the next batch must activate; usually none. Call once per turn. */
  turn(nowMs: number): readonly Activation[] {
    this.dueMs = this.#mustCheckForUpgrades ? this.#nextCheckMs : Infinity;
    if (nowMs < this.dueMs && !this.holdsBatches) return NO_ACTIVATIONS;
    this.holdsBatches = false;
    this.#nextCheckMs = nowMs + UPGRADE_CHECK_MS;
    this.dueMs = Infinity;
    const composite = this.#context.composite();
    if (findNewerVersions(composite, [composite.machines]).length === 0) {
      this.#mustCheckForUpgrades = false;
      this.#answerActivationRequests();
      return NO_ACTIVATIONS;
    }
    const isOnItsWay = this.#proposed.some(([machine, version]) => (composite.versions.get(machine) ?? 0) < version);
    if (isOnItsWay && nowMs - this.#proposedMs < ACTIVATION_RETRY_MS) {
      this.dueMs = this.#nextCheckMs;
      return NO_ACTIVATIONS;
    }
    if (this.#context.isDisputed?.() === true) {
      this.dueMs = nowMs + IDLE_CHECK_MS;
      this.#answerActivationRequests();
      return NO_ACTIVATIONS;
    }
    const versions = this.#allowedVersions().filter(([machine]) => this.#findFailure(machine) === undefined);
    if (versions.length === 0) {
      this.dueMs = nowMs + IDLE_CHECK_MS;
      if (this.#context.mainMembers() !== null) this.#answerActivationRequests();
      return NO_ACTIVATIONS;
    }
    this.dueMs = this.#nextCheckMs;
    const activations = this.#prepare(composite, versions);
    this.#proposedMs = nowMs;
    this.#proposed = activations.map(({ machine, version }) => [machine, version]);
    return activations;
  }

  /** Returns the activations of those `versions` that may be proposed now. */
  #prepare(composite: Composite, versions: readonly MachineVersion[]): readonly Activation[] {
    const logVersion = versions.find(([machine]) => machine === SESSION_MACHINE)?.[1];
    const untried = versions.filter(
      ([machine, version]) =>
        composite.versions.has(machine) &&
        machine !== SESSION_MACHINE &&
        belongsToApplication(machine) &&
        this.#passed.filter((each) => each[0] === machine && each[1] === version).length < DRY_RUNS_MAX,
    );
    this.holdsBatches = untried.length > 0 && logVersion === undefined && this.#context.hasUndecided?.() === true;
    if (this.holdsBatches) return NO_ACTIVATIONS;
    return versions.flatMap((each) => {
      const [machine, version] = each;
      const needsDryRun = untried.includes(each);
      if (needsDryRun && logVersion !== undefined) return [];
      try {
        const activation = composite.activation(machine, version, logVersion);
        if (needsDryRun) {
          composite.tryUpgrade?.(activation);
          this.#passed = [...this.#passed, each];
        }
        return [activation];
      } catch (thrown) {
        // If the leader stopped, each of its successors would stop too.
        this.#failures = new Map(this.#failures).set(machine, describeThrown(thrown));
        this.#context.onUnprepared(machine, version, thrown);
        return [];
      }
    });
  }

  #findFailure(machine: string): string | undefined {
    return this.#failures.get(machine) ?? this.#context.findStepFailure?.(machine);
  }

  /** The upgrade that is pending; null if there is none, or if this node does not lead. */
  findPendingUpgrade(): PendingUpgrade | null {
    if (this.#openBallot === 0) return null;
    const { composite, machinesOf } = this.#context;
    const { voters, nonVoters } = this.#findMembers();
    const machinesByMember = [...voters, ...nonVoters].map((member) => ({
      member,
      machines: machinesOf(member) ?? [],
    }));
    const newer = findNewerVersions(
      composite(),
      machinesByMember.map(({ machines }) => machines),
    );
    if (newer.length === 0) return null;
    const lacking = machinesByMember.filter(({ machines }) => !newer.every((version) => supports(machines, version)));
    return {
      versions: newer.map(([machine, version]) => `${machine} ${version}`).join(", "),
      lacking: [...new Set(lacking.map(({ member }) => member.node))],
      failures: newer.flatMap(([machine, version]) => {
        const error = this.#findFailure(machine);
        return error === undefined ? [] : { machine, version, error };
      }),
    };
  }

  /**
   * Returns the members of this group and of the main group; a node may occur twice. If this group
   * used a version that a member of the main group does not support, no node with a replica of this
   * group could return to the old release, although the upgrade of the cluster has not ended.
   */
  #findMembers(): Pick<Members, "voters" | "nonVoters"> {
    const groups = [this.#context.members(), this.#context.mainMembers()].filter((members) => members !== null);
    return {
      voters: groups.flatMap(({ voters }) => voters),
      nonVoters: groups.flatMap(({ nonVoters }) => nonVoters),
    };
  }

  /** Returns the versions that may be activated now. */
  #allowedVersions(): readonly MachineVersion[] {
    const { upgradesAutomatically, composite, mainMembers, machinesOf } = this.#context;
    const { versions } = composite();
    if (versions.size === 0) return this.#firstVersions();
    if (this.#activationRequests.some(({ force }) => force)) return this.#allowedByQuorum();
    if (!upgradesAutomatically && this.#activationRequests.length === 0) return [];
    if (mainMembers() === null) return [];
    const { voters, nonVoters } = this.#findMembers();
    // Ignore non-voters that have announced nothing: they may never come back.
    const others = nonVoters.map(machinesOf).filter((machines) => machines !== null);
    return findCommonVersions(composite(), [...voters.map((voter) => machinesOf(voter) ?? []), ...others]);
  }

  /**
   * Returns the versions that a new log starts with. Every voter that has announced its versions
   * must support them, and these voters must be a quorum. So the log can start even if a node died
   * after the cluster was formed. A state machine that only some nodes have is activated later.
   */
  #firstVersions(): readonly MachineVersion[] {
    const { composite, members, machinesOf } = this.#context;
    const announced = members().voters.filter((voter) => machinesOf(voter) !== null);
    return this.#isQuorum(announced)
      ? findCommonVersions(
          composite(),
          announced.map((voter) => machinesOf(voter)!),
        )
      : [];
  }

  /** The newest versions that this node supports, if a quorum supports them too; otherwise none. */
  #allowedByQuorum(): readonly MachineVersion[] {
    const { composite, members, machinesOf } = this.#context;
    const newer = findNewerVersions(composite(), [composite().machines]);
    const supporting = members().voters.filter((voter) =>
      newer.every((version) => supports(machinesOf(voter) ?? [], version)),
    );
    return this.#isQuorum(supporting) ? newer : [];
  }

  #isQuorum(voters: readonly Member[]): boolean {
    const quorum = quorumOf(this.#context.members());
    const bits = voters.reduce((sum, voter) => sum | quorum.bit(voter.node, voter.incarnation), 0);
    return quorum.isAcceptQuorum(bits) && quorum.isPrepareQuorum(bits);
  }

  /** Confirms the waiting calls of `activate` if no upgrade is pending; otherwise refuses them. */
  #answerActivationRequests(): void {
    if (this.#activationRequests.length === 0) return;
    const { callbacks } = this.#context;
    const pending = this.findPendingUpgrade();
    for (const { done } of this.#activationRequests.splice(0)) {
      if (pending === null) callbacks.add(done, null, undefined);
      else callbacks.refuse(done, this.#createNotActiveError(pending));
    }
  }

  /** Returns an error that names the nodes which lack the versions. */
  #createNotActiveError({ versions, lacking, failures }: PendingUpgrade): QuorateError {
    const { group, node } = this.#context;
    if (this.#context.isDisputed?.() === true) {
      const why = `group ${group} cannot activate ${versions} until its replicas have the same state again. See: quorate status`;
      return new QuorateError("NOT_ACTIVE", why, { outcome: "not-applied", detail: { group, versions, nodes: "" } });
    }
    if (failures.length > 0 || lacking.length === 0) {
      const errors = failures.map(({ machine, version, error }) => `for ${machine} ${version}: ${error}`).join("; ");
      const why = `group ${group} cannot activate ${versions}, because "upgrade" has failed ${errors}. Start a corrected release`;
      return new QuorateError("NOT_ACTIVE", why, { outcome: "not-applied", detail: { group, versions, nodes: "" } });
    }
    const advice = lacking.includes(node)
      ? `Node ${node} leads, and a leader can only activate versions that it supports`
      : `--force leaves out nodes that are dead, as long as a quorum supports the versions; until they run the new release they cannot serve again`;
    const words =
      `group ${group} cannot activate ${versions}, because ${nameNodes(lacking)} may run an older release. ` +
      `Start the new release there. ${advice}`;
    return new QuorateError("NOT_ACTIVE", words, {
      outcome: "not-applied",
      detail: { group, versions, nodes: lacking.join(", ") },
    });
  }
}
