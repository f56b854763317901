import { type Code, hasCode, QuorateError } from "@quorate/base";
import {
  type CatalogCommand,
  type CatalogGroup,
  catalogMachine,
  type CatalogState,
  isSameDisk,
  type NodeDisk,
  rangesOf,
} from "@quorate/catalog";
import { groupMapAnswer } from "@quorate/client";
import type { Disk, Host, Replica } from "@quorate/log";
import { machineAddress } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { countGroupsFor } from "@quorate/placement";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Duty } from "../runtime/duty.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import { entryBeforeActivation, explainMissingGroups, nextCatalogCommand, type OwnEntry } from "./catalog-steps.ts";
import { CatalogWatch, type ReadCatalog } from "./catalog-watch.ts";
import {
  DISK_TOPIC,
  type DiskReport,
  DiskSurvey,
  FULL_DISK_TOPIC,
  type GroupStart,
  hasLeftBefore,
  reportDisk,
  type SurveyTopic,
} from "./disk-survey.ts";
import { initialCountOf, type KnownGroups, knownGroupsOf } from "./known-groups.ts";
import { type GroupCounts, GroupReplicas, type GroupReplicasContext } from "./group-replicas.ts";
import { GroupsFile, type SavedGroups } from "./groups-file.ts";
import { untilReplayed } from "./until-replayed.ts";

/** What {@link KeyedGroups} needs from its node. */
export interface KeyedGroupsContext extends GroupReplicasContext, Omit<NodeContext, "machines"> {
  readonly disk: Disk;
  /** The failure domain of this node; empty if it is not set. */
  readonly zone: string;
  readonly site: string | undefined;
  /** The option `NodeOptions.groups`; null if it is not set. */
  readonly groupCount: number | null;
}

const DUTY = "keyed groups";

/**
 * Milliseconds between two checks while the catalog does not change. `urgent` is used for `URGENT_MS` after the start
 * and after each change of the leader, `idle` while nothing is left to do.
 */
const CHECK_MS = { urgent: 20, normal: 1_000, idle: 10_000 };
const URGENT_MS = 5_000;

/** How long a starting node waits for the leaders of its keyed groups, in milliseconds. */
const LEADER_WAIT_MS = 1_000;

/** A node that has been silent for this long is not asked whether it can vote in the first groups. */
const SILENT_MS = 1_000;

/** The number of groups in a cluster that cannot add any yet, because its log still has version 1 of the catalog. */
const FIXED_GROUPS_DEFAULT = 64;

/** The errors of a replica whose program lacks a machine, or a version of one. */
const LACKS_MACHINE: ReadonlySet<Code> = new Set<Code>(["LOG_NEWER", "LOG_OLDER", "UNKNOWN_MACHINE"]);

/** Time limit of a command to the catalog, in milliseconds. The next check sends it again. */
const CALL_TIMEOUT_MS = 5_000;

/**
 * Runs the keyed groups of one node.
 *
 * The node registers itself in the catalog, which is in the main group. When all voters of the main
 * group have done so, its leader creates the keyed groups: the catalog records the first members of
 * each group, and these nodes then open their replicas.
 *
 * The node also saves the list of groups in its data folder. So after a restart, the keyed groups
 * work even if the main group has no quorum.
 */
export class KeyedGroups {
  readonly #context: KeyedGroupsContext;
  readonly #file: GroupsFile;
  readonly #replicas: GroupReplicas;
  readonly #duty: Duty;
  readonly #closing = new AbortController();
  #host: Host | null = null;
  /** This node's replica of the main group; null until it is open. */
  #main: Replica | null = null;
  #watch: CatalogWatch | null = null;
  #catalog: ReadCatalog | null = null;
  #knownGroups: KnownGroups | null = null;
  /** Resolves once the file was read; null until that has begun. */
  #fileRead: Promise<void> | null = null;
  /** `#openGroups` has looked at this many groups. */
  #openedCount = 0;
  /** Whether a client has asked for a keyspace, which needs the groups. */
  #areGroupsRequested = false;
  #updated: Promise<void> = Promise.resolve();
  /** Whether this node registers keyed machines that are new to the cluster. */
  #mayAddMachines: boolean;
  /** The content of the file in the data folder; null if the file must be written. */
  #saved: SavedGroups | null = null;
  /** The revision at which the last command to the catalog was applied. */
  #commandRevision = 0;
  /** Until this time, the catalog is checked every `CHECK_MS.urgent`. */
  #urgentUntilMs = 0;
  /** Called after `catalog` has changed. */
  onCatalog: () => void = () => undefined;

  constructor(context: KeyedGroupsContext) {
    this.#context = context;
    this.#file = new GroupsFile(context.disk, context.clock);
    this.#replicas = new GroupReplicas(context);
    const backoff = { firstMs: CHECK_MS.urgent, mostMs: CHECK_MS.normal };
    this.#duty = context.duty(DUTY, { round: () => this.#check(), backoff });
    this.#mayAddMachines = context.upgradesAutomatically;
  }

  /** Like `catalog`, but null while that may be older than this node's replica. */
  get currentCatalog(): CatalogState | null {
    return this.#watch?.current ?? null;
  }

  /** Opens the groups in the file of the data folder, and then follows the catalog. */
  begin(host: Host): void {
    this.#host = host;
    this.#checkSoon();
  }

  /**
   * Resolves once the keyed groups on this node have leaders. Also resolves if some have none after
   * a second, because too few of their members run.
   *
   * @param main - this node's replica of the main group.
   * @throws QuorateError `UNKNOWN_MACHINE`, `LOG_OLDER` or `LOG_NEWER` if this program lacks a machine of these
   * groups, or a version that their data needs.
   */
  async start(main: Replica): Promise<void> {
    this.#main = main;
    this.#watch = new CatalogWatch(main, () => this.#duty.wake());
    main.followLeader(() => this.#checkSoon());
    const { clock } = this.#context;
    // Without the file, only the catalog says which groups this node has.
    await untilReplayed(clock, [main]);
    await this.#update();
    const missing = this.#findMissingMachines();
    if (missing.length > 0) throw missingMachines(this.#context.node, missing);
    await this.#replicas.untilServed(LEADER_WAIT_MS, (group) => this.#host!.status().fetching.includes(group));
    await untilReplayed(clock, this.#replicas.all);
    // A rolling upgrade must stop here, or these groups would lose one replica after the other.
    const lack = this.#replicas.errors.find(({ code }) => LACKS_MACHINE.has(code));
    if (lack !== undefined) throw lack;
  }

  /** Returns what callers are told if the replica of `group` has stopped for lack of a machine; otherwise null. */
  findLack(group: number): QuorateError | null {
    const error = this.#replicas.errorOf(group);
    if (error === null || !LACKS_MACHINE.has(error.code)) return null;
    // `UNKNOWN_MACHINE` would say that the log lacks the machine, and callers would try no other node.
    const code = error.code === "UNKNOWN_MACHINE" ? "LOG_NEWER" : error.code;
    return new QuorateError(code, `node ${this.#context.node} has stopped a replica. ${error.message}`, {
      outcome: "not-applied",
    });
  }

  /**
   * Returns the interface to the replica of a keyed group for clients; null if there is none now.
   */
  find(group: number): ServedReplica | null {
    return this.#replicas.find(group);
  }

  /**
   * Lets the cluster create the keyed groups if a new release has brought its first keyed machines.
   * With automatic upgrades, no operator needs to do this.
   */
  activateMachines(): void {
    this.#mayAddMachines = true;
    this.#checkSoon();
  }

  /** Lets this node create the keyed groups. Returns false if the cluster still has the rules of an older release. */
  requestGroups(): boolean {
    const versions = this.#main?.state().versions;
    // An empty list belongs to a log that has not begun, or that this node has not applied yet.
    if (versions !== undefined && versions.size > 0 && !this.#canGrow) return false;
    if (!this.#areGroupsRequested) this.#checkSoon();
    this.#areGroupsRequested = true;
    return true;
  }

  /** Null until the keyed groups exist. */
  get known(): KnownGroups | null {
    return this.#knownGroups;
  }

  /** This node's copy of the catalog, which may be old. */
  get catalog(): CatalogState | null {
    return this.#catalog?.state ?? null;
  }

  /** The open replicas of keyed groups. */
  get replicas(): readonly Replica[] {
    return this.#replicas.all;
  }

  get counts(): GroupCounts {
    return this.#replicas.counts;
  }

  /**
   * Returns the answer to the node request `GROUP_MAP_TOPIC`. From "no map", a client concludes that a machine
   * outside of the main group does not exist. So a node that starts, lags or waits for the groups refuses.
   */
  encodeMap(): Uint8Array {
    if (this.#knownGroups === null && this.#expectsGroups)
      throw new QuorateError("NOT_FORMED", `it does not know the keyed groups yet. ${this.problem}`, {
        outcome: "not-applied",
      });
    return groupMapAnswer.encode(this.#knownGroups?.map ?? null);
  }

  /**
   * Opens a group because a message of another node shows that this node is a member of it. The
   * replica gets its data from the other members.
   */
  openUnknown(group: number): void {
    if (this.#knownGroups === null) this.#checkSoon();
    else if (this.#mayOpen) this.#replicas.open(this.#host!, group, this.#knownGroups);
  }

  reportDisk(requested: readonly GroupStart[], topic: SurveyTopic): DiskReport {
    return reportDisk(this.#host, this.#main, this.replicas, requested, topic);
  }

  /** Describes the keyed groups for the status of the node. */
  status(): Readonly<Record<string, string | number>> {
    const { open, led, withoutLeader } = this.counts;
    return {
      groups: open,
      ledGroups: led,
      groupsWithoutLeader: withoutLeader,
      groupProblem: this.problem,
      ...(this.#file.error === "" ? {} : { "groups-not-saved": 1 }),
    };
  }

  /** Empty if all replicas of keyed groups on this node run and know a leader. It reveals no data to strangers. */
  get whyNotReady(): string {
    const [error] = this.#replicas.errors;
    if (error !== undefined) return `a group has stopped with ${error.code}. Its log says more`;
    // Other halts can hit all nodes at once, and the deploy that ends them must not wait.
    if (this.replicas.some((replica) => replica.state().halt?.code === "LOG_CORRUPT"))
      return "a group waits for the repair of its data. Its log says more";
    return this.#replicas.groupsWithoutLeader.length === 0 ? "" : "some groups have no leader";
  }

  /** Why keyed machines do not serve on this node; empty if they do, or if it has none. */
  get problem(): string {
    if (this.#knownGroups === null && !this.#needsGroups) return "";
    const { error, stoppedGroups } = this.#replicas;
    if (stoppedGroups.length > 1) return `groups ${stoppedGroups.join(", ")} have stopped. ${error!.message}`;
    if (error !== null) return error.message;
    const [group] = this.#replicas.groupsWithoutLeader;
    if (group !== undefined) return `group ${group} has no leader`;
    if (this.#knownGroups !== null) return "";
    if (this.#catalog === null || this.#main === null) return "the catalog of the cluster cannot be read yet";
    const { openBallot, membership } = this.#main.state();
    const entry = this.#ownEntry(this.#catalog.state, openBallot !== 0);
    if (entry === null) return "the leader of the main group has not registered itself yet";
    if (entry.keyed.length < this.#context.machines.keyedNames.length)
      return "they are new to this cluster. To use them, run: quorate upgrade activate";
    return explainMissingGroups(this.#catalog.state, entry, membership.members.voters) || this.#duty.problem;
  }

  /** Stops everything except the replicas, which the host closes. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#duty.stop();
    await this.#save().catch((error: unknown) => this.#context.bugs.triage(DUTY, error));
    this.#watch?.close();
  }

  get #needsGroups(): boolean {
    return this.#areGroupsRequested || this.#context.machines.keyedNames.length > 0;
  }

  /** Whether this node has keyed machines, other than those that wait for an operator's activation. */
  get #expectsGroups(): boolean {
    const entry = this.#catalog === null ? null : this.#ownEntry(this.#catalog.state, false);
    return (entry?.keyed ?? this.#context.machines.keyedNames).length > 0;
  }

  /** Whether version 2 of the catalog is in force. */
  get #canGrow(): boolean {
    return (this.#main?.state().versions.get(catalogMachine.name) ?? 0) >= 2;
  }

  async #check(): Promise<number> {
    await this.#update();
    // A disk that joins counts as removed until it has applied the change that adds it, which wakes no check.
    const isMember = this.#main?.state().role !== "removed";
    let command = this.#nextCommand();
    try {
      if (command?.kind === "create-groups")
        command = { ...command, candidates: await this.#chooseCandidates(command.candidates) };
      if (command !== null && !this.#closing.signal.aborted) await this.#call(command);
    } finally {
      await this.#save();
    }
    const areGroupsKnown = this.#knownGroups !== null || !this.#needsGroups;
    const followsCatalog = !this.#isCatalogOutdated && this.#watch!.isWatching;
    if (command === null && isMember && followsCatalog && areGroupsKnown) return CHECK_MS.idle;
    return this.#context.clock.nowMs() < this.#urgentUntilMs ? CHECK_MS.urgent : CHECK_MS.normal;
  }

  async #chooseCandidates(voters: readonly NodeDisk[]): Promise<readonly NodeDisk[]> {
    const catalog = this.#catalog!.state;
    const silent = this.#host!.status().silences.filter(({ silentMs }) => silentMs >= SILENT_MS);
    const among = catalog.nodes.filter(
      (disk) =>
        voters.some((voter) => isSameDisk(voter, disk)) ||
        (disk.site !== undefined && disk.site === catalog.standby?.standby && disk.state !== "removed"),
    );
    const asked = among.map(({ node }) => node).filter((node) => silent.every((each) => each.node !== node));
    const choose = async (topic: SurveyTopic): Promise<readonly NodeDisk[]> => {
      const survey = await DiskSurvey.take(this.#context.ask, asked, [], topic);
      return survey.chooseNodes(catalog, among).map(({ node, incarnation }) => ({ node, incarnation }));
    };
    try {
      return await choose(DISK_TOPIC);
    } catch (error) {
      if (!hasCode(error, "NO_REPLICA")) throw error;
      // Without groups, callers get no answer. Empty ones fit into the margin of full disks, and then refuse only data.
      return choose(FULL_DISK_TOPIC);
    }
  }

  /** Checks the catalog immediately, and then often for `URGENT_MS`. */
  #checkSoon(): void {
    this.#urgentUntilMs = this.#context.clock.nowMs() + URGENT_MS;
    if (this.#host !== null) this.#duty.wake();
  }

  /**
   * Reads the file and the catalog. Once the groups are known, opens those with a replica on this
   * node.
   */
  #update(): Promise<void> {
    // `start` and the duty may both call this, and the watch serves one reader at a time.
    const update = (): Promise<void> => this.#updateNow();
    // The caller of an earlier update has got its error.
    this.#updated = this.#updated.then(update, update);
    return this.#updated;
  }

  async #updateNow(): Promise<void> {
    const { state, incarnation } = this.#host!.status();
    if (state !== "formed") return;
    await (this.#fileRead ??= this.#readFile(incarnation));
    const catalog = (await this.#watch?.read()) ?? null;
    if (catalog !== null && catalog !== this.#catalog) this.#adopt(catalog);
    if (this.#knownGroups === null || !this.#mayOpen) return;
    const { node, groupCount, warn } = this.#context;
    const count = initialCountOf(this.#knownGroups.map);
    if (this.#openedCount === 0 && groupCount !== null && groupCount !== count)
      warn(
        "nodes-differ",
        `node ${node} would begin a new cluster with ${groupCount} groups, and this cluster has ${count} initial groups. Set groups=${count}. To add groups, run: quorate group add`,
      );
    if (this.#openedCount < this.#knownGroups.groups.length) this.#openGroups(this.#knownGroups, incarnation);
    this.#renewGroups(this.#knownGroups, incarnation);
  }

  #adopt(catalog: ReadCatalog): void {
    const { state, revision } = catalog;
    const known = this.#knownGroups;
    this.#catalog = catalog;
    // The file may be ahead of a replica that applies its log again.
    const isNewer =
      known === null ||
      (revision > known.map.version &&
        (state.groups.length !== known.groups.length || rangesOf(state).changedAt > known.map.version));
    if (isNewer) this.#knownGroups = knownGroupsOf(state, revision) ?? known;
    this.onCatalog();
  }

  async #readFile(incarnation: number): Promise<void> {
    this.#saved = await this.#file.read(incarnation, this.#closing.signal);
    this.#knownGroups = this.#saved;
  }

  get #mayOpen(): boolean {
    return !this.#closing.signal.aborted && this.#findMissingMachines().length === 0;
  }

  /**
   * Opens each group that has data on this disk, or that has this disk as a first member. Leaves
   * out groups whose replica was removed: `openUnknown` opens them if they get a new one here.
   */
  #openGroups(knownGroups: KnownGroups, incarnation: number): void {
    const host = this.#host!;
    const { node } = this.#context;
    const storedGroups = new Map(host.storedGroups().map(({ group, hasLeft }) => [group, hasLeft]));
    for (const [index, record] of knownGroups.groups.entries()) {
      if (index < this.#openedCount) continue;
      const group = FIRST_KEYED_GROUP + index;
      const hasLeft = storedGroups.get(group) ?? !isFirstMember(record, { node, incarnation });
      if (!hasLeft) this.#replicas.open(host, group, knownGroups);
    }
    this.#openedCount = knownGroups.groups.length;
  }

  /** Ends the old replicas of groups that were created anew, and opens those of their new first members (rule 61). */
  #renewGroups(knownGroups: KnownGroups, incarnation: number): void {
    const [host, disk] = [this.#host!, { node: this.#context.node, incarnation }];
    for (const [index, record] of knownGroups.groups.entries()) {
      const [group, emptyAt] = [FIRST_KEYED_GROUP + index, record.emptyAt];
      if (emptyAt === undefined) continue;
      if (host.supersede(group, emptyAt)) this.#checkSoon();
      const isNew = host.storedGroups().every((stored) => stored.group !== group);
      if (isFirstMember(record, disk) && (isNew || hasLeftBefore(host, { group, emptyAt })))
        this.#replicas.open(host, group, knownGroups);
    }
  }

  #findMissingMachines(): readonly string[] {
    const { keyedNames } = this.#context.machines;
    return this.#saved?.machines.filter((name) => !keyedNames.includes(name)) ?? [];
  }

  /** Whether the last command of this node is missing in its copy of the catalog. */
  get #isCatalogOutdated(): boolean {
    return this.#catalog === null || this.#catalog.revision < this.#commandRevision;
  }

  #nextCommand(): CatalogCommand | null {
    if (this.#main === null || this.#catalog === null || this.#isCatalogOutdated) return null;
    const { role, openBallot, membership, versions } = this.#main.state();
    // After the disk of a node was replaced, a process with the old disk may still run. Only the
    // disk that is a member registers itself. Otherwise, both would replace each other's entry
    // repeatedly.
    if (role === "removed") return null;
    const isLeader = openBallot !== 0;
    const entry = this.#ownEntry(this.#catalog.state, isLeader);
    if (entry === null) return null;
    const main = { isLeader, voters: membership.members.voters, machines: new Set(versions.keys()) };
    const usual = this.#canGrow ? countGroupsFor(main.voters.length, this.#catalog.state) : FIXED_GROUPS_DEFAULT;
    const count = this.#context.groupCount ?? usual;
    return nextCatalogCommand(this.#catalog.state, entry, main, count, this.#areGroupsRequested && this.#canGrow);
  }

  /** Returns the entry that this node must have in the catalog; null if it must not register yet. */
  #ownEntry(catalog: CatalogState, isLeader: boolean): OwnEntry | null {
    const { node, zone, site, machines } = this.#context;
    const { incarnation, life } = this.#host!.status();
    // Version 1 of the catalog would refuse the whole entry.
    const hasSite = site !== undefined && this.#canGrow;
    const entry = { node, incarnation, life, zone, ...(hasSite ? { site } : {}), keyed: machines.keyedNames };
    return this.#mayAddMachines ? entry : entryBeforeActivation(catalog, entry, isLeader);
  }

  async #call(command: CatalogCommand): Promise<void> {
    const { clock, client } = this.#context;
    const options = { timeoutMs: CALL_TIMEOUT_MS, signal: this.#closing.signal };
    const [address, bytes] = [machineAddress(catalogMachine, command), catalogMachine.codecs.command.encode(command)];
    const reply = await client.use((quorate) => quorate.client.call(address, bytes, options), 0);
    this.#commandRevision = reply.revision;
    this.#urgentUntilMs = clock.nowMs() + URGENT_MS;
  }

  /** Writes the file in the data folder if the groups have changed. */
  async #save(): Promise<void> {
    if (this.#knownGroups === null) return;
    const [replica] = this.#replicas.all;
    const savedMachines = this.#saved?.machines ?? [];
    const newMachines = this.#context.machines.keyedNames.filter(
      (name) => !savedMachines.includes(name) && replica?.state().versions.has(name) === true,
    );
    if (this.#saved?.map === this.#knownGroups.map && newMachines.length === 0) return;
    const { incarnation } = this.#host!.status();
    const changed = { ...this.#knownGroups, incarnation, machines: [...savedMachines, ...newMachines] };
    if (await this.#file.write(changed)) this.#saved = changed;
  }
}

function isFirstMember({ firstMembers, standby }: CatalogGroup, disk: NodeDisk): boolean {
  return [...firstMembers, ...(standby?.replicas ?? [])].some((member) => isSameDisk(member, disk));
}

function missingMachines(node: number, names: readonly string[]): QuorateError {
  const list = names.map((name) => `"${name}"`).join(", ");
  return new QuorateError(
    "UNKNOWN_MACHINE",
    `Node ${node} cannot start: its groups have the keyed state machines ${list}, and this program does not have them. ` +
      `Start a release that has them, with --machine, --actors or --allow-deploy (in createNode: machines, actors, allowDeploy): a machine cannot be removed from a log.`,
    { outcome: "not-applied", detail: { node, machines: names.join(", ") } },
  );
}
