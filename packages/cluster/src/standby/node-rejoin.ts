/**
 * The part of a running node in the return of those that a failover has left behind (standby rule 66).
 *
 * - Every node announces whom its catalog invites. The host of an invited node then sets its data aside.
 * - That node asks the leader of the main group to add its new disk.
 * - Once the standby is in sync, a node deletes the data that it has set aside, and its note of a forced fall-back.
 *
 * Invariant: an announcement may be stale, so it only moves data. Adding a member and deleting data need a linearizable
 * read of the catalog.
 */
import { QuorateError } from "@quorate/base";
import { catalogMachine, type CatalogState, findInvitedNodes, isSameDisk, isTimelineRedundant } from "@quorate/catalog";
import type { StatusFields } from "@quorate/client";
import { type AsideCopy, deleteAsideCopy, type Disk, type Host, isSameTimeline, listAsideCopies } from "@quorate/log";
import { promiseOf } from "../runtime/promise-of.ts";
import type { CallOptions } from "@quorate/machine";
import { readStandbyStatus } from "@quorate/placement";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Duty } from "../runtime/duty.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { refusal } from "./context.ts";
import { ForcedNote } from "./forced-note.ts";
import { rejoinCodec, type RejoinRequest, STANDBY_TOPICS } from "./messages.ts";

const ROUND_MS = 1_000;
const CLEAN_UP_MS = 5_000;

interface RejoinContext extends NodeContext {
  readonly disk: Disk;
  readonly hasSite: boolean;
  readonly autoRejoin: boolean;
  /** This node's copy, which may be old. */
  readonly catalog: () => CatalogState | null;
}

export class NodeRejoin implements NodePart {
  readonly forcedNote: ForcedNote;
  readonly #context: RejoinContext;
  readonly #duties: readonly Duty[];
  #host: Host | null = null;
  #announced: CatalogState | null = null;
  /** Null until the folder was listed. Only a start adds a copy. */
  #copies: readonly AsideCopy[] | null = null;
  #deletion: Promise<unknown> = Promise.resolve();

  constructor(context: RejoinContext) {
    this.#context = context;
    this.forcedNote = new ForcedNote(context.disk);
    const createDuty = (name: string, pauseMs: number, work: (host: Host) => Promise<void>): Duty =>
      context.duty(name, {
        round: () => work(this.#host!).then(() => pauseMs),
        wakeMs: pauseMs,
        isPeriodic: true,
        backoff: { firstMs: pauseMs, mostMs: pauseMs },
        onProblem: (problem) => context.warn("rejoin", `the ${name} will be retried: ${problem}`),
      });
    this.#duties = [
      createDuty("request to rejoin", ROUND_MS, async (host) => {
        this.#announce(host);
        // For the status, which matters most if no leader answers.
        if (host.timelines!.current.number > 0) await this.#listCopies();
        await this.#askToJoin(host);
      }),
      createDuty("deletion of old data", CLEAN_UP_MS, (host) => this.#cleanUp(host)),
    ];
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [STANDBY_TOPICS.rejoin]: async (content) => {
      await this.#admit(decodeContent(rejoinCodec, content));
      return new Uint8Array(0);
    },
  };

  start(host: Host): void {
    this.#host = host;
    if (this.#context.hasSite) for (const duty of this.#duties) duty.start();
  }

  status(): StatusFields {
    const own = this.#copies?.filter(({ origin }) => origin?.clusterId === this.#host!.timelines!.clusterId) ?? [];
    return own.length === 0 ? {} : { oldData: own.map(({ folder }) => folder.slice(0, -1)).join(" ") };
  }

  async close(): Promise<void> {
    await this.#deletion;
  }

  #announce({ timelines }: Host): void {
    const catalog = this.#context.catalog();
    if (catalog?.timeline === undefined || catalog === this.#announced) return;
    if (!isSameTimeline(catalog.timeline, timelines!.current)) return;
    this.#announced = catalog;
    timelines!.invite?.({
      kept: catalog.timeline.rejoin?.kept ?? [],
      nodes: findInvitedNodes(catalog).map(({ node }) => node),
    });
  }

  async #askToJoin(host: Host): Promise<void> {
    const { autoRejoin, mainReplica, catalog, ask } = this.#context;
    if (!autoRejoin || host.timelines!.current.number === 0 || mainReplica()?.state().role !== "removed") return;
    const disk = host.status();
    const leader = host.leaders().get(MAIN_GROUP);
    if (leader === undefined || catalog()?.nodes.some((each) => isSameDisk(each, disk)) === true) return;
    const { clusterId } = host.timelines!;
    const numbers = (await this.#listCopies()).flatMap(({ origin }) =>
      origin?.clusterId === clusterId ? [origin.timeline.number] : [],
    );
    // An empty disk that was started with --join vouches for nothing, and waits for its operator.
    if (numbers.length === 0) return;
    await ask(leader, STANDBY_TOPICS.rejoin, rejoinCodec.encode({ ...disk, setAside: Math.max(...numbers) }));
  }

  async #admit({ setAside, ...disk }: RejoinRequest): Promise<void> {
    const main = this.#context.mainReplica();
    if (main === null) throw new QuorateError("NOT_FORMED", "this node does not serve yet", { outcome: "not-applied" });
    // Before the read, so that the change fails if an operator adds and removes the node meanwhile.
    const { members, slot } = main.state().membership;
    if ([...members.voters, ...members.nonVoters].some(({ node }) => node === disk.node)) return;
    const invited = findInvitedNodes(await this.#readCatalog());
    if (!invited.some(({ node, leftIn }) => node === disk.node && leftIn <= setAside))
      throw refusal(`the cluster does not await node ${disk.node}. To add it, run: quorate node add ${disk.node}`);
    const command = { kind: "note-set-aside", node: disk.node } as const;
    await this.#context.client.use((quorate) => quorate.machine(catalogMachine).call(command, this.#limit));
    const nonVoters = [...members.nonVoters, { ...disk, zone: 0 }].sort((one, other) => one.node - other.node);
    await promiseOf<void>((done) => main.changeMembers({ ...members, nonVoters }, done, { plannedAtSlot: slot }));
  }

  async #cleanUp({ timelines }: Host): Promise<void> {
    const { disk, autoRejoin, catalog, signal, warn } = this.#context;
    const local = catalog();
    if (local?.standby === undefined) return;
    await this.forcedNote.removeIf(() => this.#isInSync());
    if (!autoRejoin) return;
    const copies = await this.#listCopies();
    const isRedundant = ({ origin }: AsideCopy, state: CatalogState): boolean =>
      origin?.clusterId === timelines!.clusterId && isTimelineRedundant(state, origin.timeline);
    const copy = copies.find((each) => isRedundant(each, local));
    if (copy === undefined || !(await this.#isInSync())) return;
    const latest = await this.#readCatalog();
    // The catalog records a failover, and so its loss, only after the new timeline has begun to serve.
    if (!isRedundant(copy, latest) || !isSameTimeline(latest.timeline!, timelines!.current) || signal.aborted) return;
    const deletion = promiseOf<void>((done) => deleteAsideCopy(disk, copy, done));
    this.#deletion = Promise.allSettled([deletion]);
    await deletion;
    this.#copies = copies.filter((each) => each !== copy);
    warn("rejoin", `the old data in ${copy.folder} was deleted, because both sites have all its writes`);
  }

  /** Whether this node is a member, and both sites have all acknowledged writes. */
  async #isInSync(): Promise<boolean> {
    const { mainReplica, ask } = this.#context;
    if (mainReplica()?.state().role === "removed") return false;
    const catalog = await this.#readCatalog();
    const status = await readStandbyStatus(catalog, ask);
    return status?.groups["in-sync"]?.length === catalog.groups.length + 1;
  }

  #readCatalog(): Promise<CatalogState> {
    return this.#context.client.use((quorate) => quorate.machine(catalogMachine).read(null, this.#limit));
  }

  async #listCopies(): Promise<readonly AsideCopy[]> {
    return (this.#copies ??= await promiseOf<readonly AsideCopy[]>((done) =>
      listAsideCopies(this.#context.disk, done),
    ));
  }

  get #limit(): CallOptions {
    return { timeoutMs: 2_000, signal: this.#context.signal };
  }
}
