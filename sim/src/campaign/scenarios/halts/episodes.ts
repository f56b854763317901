/** The ways in which the machines of an application go wrong, each with its remedy. */
import { decodeCbor, encodeCbor } from "@quorate/base";
import { GroupMachines, promiseOf } from "@quorate/cluster";
import { openSalvage, type Replica, type Salvaged, type SalvagedFolder, salvageGroup } from "@quorate/log";
import { type MachineStop, SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { NodeOptions } from "../../../world/node-options.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { JOURNAL } from "../journal.ts";
import { codeOf } from "../patience.ts";
import type { Random } from "../../../world/facts/random.ts";
import { copyDisks } from "../one-site/copies.ts";
import { RawSession } from "../raw-session.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { Book, Books } from "./books.ts";
import { ALARM_MS, type Flaws, machinesOf, MISTAKES, notes } from "./machines.ts";

export const LIMITS = { resultsMax: 20, settlementsMax: 24, unreleasedBytesTotalMax: 8_192 } as const;

export interface Stage {
  readonly run: ScenarioRun;
  readonly cluster: VirtualCluster;
  readonly client: VirtualClient;
  readonly random: Random;
  readonly flaws: Flaws;
  readonly books: Books;
}

/** Lets a bug of the application show, and applies the documented remedy. Returns the book that must then settle. */
type Episode = (stage: Stage) => Promise<Book>;

const ALL = [1, 2, 3];
/** Longer than `replayMsMax`. */
const SLOW_IMAGE_MS = 3_500;

const overflow: Episode = async ({ random, flaws, books }) => {
  const book = random.pick(books.all);
  const word = books.newWord(book);
  const during = book.name === JOURNAL ? "apply" : random.pick(["apply", "apply", "checkCommand"]);
  flaws.overflows.set(`${during} ${word}`, random.pick([ALL, ALL, random.some(ALL)]));
  await books.write(book, { word });
  return book;
};

/** The replicas must drop the half step, and rebuild their states. */
const tearState: Episode = async ({ flaws, books }) => {
  const book = books.all.find(({ name }) => name === JOURNAL)!;
  const word = books.newWord(book);
  flaws.overflows.set(`apply ${word}`, ALL);
  await books.write(book, { word });
  return book;
};

const failTimers: Episode = async ({ run, random, flaws, books }) => {
  const healthy: string[] = [];
  for (const book of books.reducers) {
    const [word, alarm] = [books.newWord(book), books.newWord(book)];
    const [nodes, stalls] = [random.pick([ALL, ALL, random.some(ALL), []]), random.below(4) === 0];
    flaws.overflows.set(`fire ${alarm}`, nodes);
    const error = await books.write(book, { word, alarm, stalls });
    if (error === null && !stalls && nodes.length < ALL.length) healthy.push(alarm);
  }
  await run.world.sleep(2 * ALARM_MS);
  await eventually(run.world, "V14", () => healthy.find((word) => !flaws.completed.has(word))?.concat(" has not rung"));
  for (const book of books.reducers.slice(1)) await books.settle(book);
  return books.reducers[0]!;
};

const skipByOrder: Episode = async (stage) => {
  const { run, cluster, random, flaws, books } = stage;
  const book = random.pick(books.all);
  const dead = random.pick(cluster.nodes);
  const node = random.pick(cluster.others(dead));
  dead.kill();
  await books.untilWritable(book);
  const word = books.newWord(book);
  flaws.overflows.set(`apply ${word}`, ALL);
  await books.write(book, { word });
  const step = (): unknown => node.replica(book.group)?.state().halt?.detail["step"];
  await eventually(run.world, "V14", () =>
    step() === undefined ? `node ${node.id} names no step to skip` : undefined,
  );
  const [group, slot, index] = String(step()).split(":").map(Number) as [number, number, number];
  await restartWith(stage, node, { skippedSteps: [{ group, slot, index }] }, book);
  await dead.start();
  return book;
};

/** A node that has answered with the wrong result stops the machine, unless that is built in. Any other node is repaired. */
const returnWrongResult: Episode = async ({ run, cluster, random, flaws, books }) => {
  const book = random.pick([...books.reducers.slice(0, 2), books.builtIn]);
  const [word, node] = [books.newWord(book), random.pick(cluster.nodes)];
  flaws.wrongResults.set(word, node.id);
  const repairs = (): number => node.replica(book.group)!.status().counters["snapshots-installed"] ?? 0;
  const findStop = (): MachineStop | undefined => node.replica(book.group)!.state().stops?.[0];
  const before = repairs();
  if ((await books.write(book, { word })) !== null && !flaws.completed.has(word)) return book;
  await eventually(run.world, "V14", () =>
    repairs() > before || findStop() !== undefined ? undefined : `node ${node.id} keeps its wrong result`,
  );
  await eventually(run.world, "V14", () => {
    const stop = findStop();
    if (stop !== undefined) cluster.groups[book.group - MAIN_GROUP]!.operator.resumeMachine(stop.machine);
    return stop && `"${stop.machine}" does not resume`;
  });
  return book;
};

/** Without a majority, a difference in one of Quorate's own machines halts the group. */
const trustOneState: Episode = async (stage) => {
  const { run, cluster, random, flaws, books } = stage;
  const book = books.builtIn;
  const [word, node] = [books.newWord(book), random.pick(cluster.nodes)];
  flaws.impure.add(word);
  if ((await books.write(book, { word })) !== null && !flaws.completed.has(word)) return book;
  await eventually(run.world, "V14", () => {
    const serving = cluster.nodes.find((each) => each.replica(book.group)!.state().halt?.code !== "DIVERGED");
    return serving && `node ${serving.id} is not halted, although all states differ`;
  });
  await restartWith(stage, node, { trustedGroups: [book.group] }, book);
  await books.settle(book);
  await node.restart();
  return book;
};

/** Restarts a node with options for this one start, and waits until the book takes words. */
async function restartWith({ run, books }: Stage, node: VirtualNode, options: NodeOptions, book: Book): Promise<void> {
  let once = options;
  run.spawn(node.restart(() => once));
  once = {};
  await books.untilWritable(book);
}

/** A step that all replicas have skipped must stay skipped in a state that is rescued from their disks. */
const rescueDisks: Episode = async (stage) => {
  const { run, cluster, flaws, books } = stage;
  const book = await tearState(stage);
  await books.settle(book);
  flaws.overflows.clear();
  const folders = await Promise.all(
    copyDisks(cluster).disks.map((disk) => promiseOf<SalvagedFolder>((done) => openSalvage(disk, done))),
  );
  const expected = books.wordsOf(book).join();
  const machines = new GroupMachines({
    machines: machinesOf(flaws, -1),
    sessionLimits: LIMITS,
    skippedRequests: [],
    onFault: () => undefined,
  });
  const { members } = cluster.node(1).replica()!.state().membership;
  const rescued = await promiseOf<Salvaged | null>((done) =>
    salvageGroup(folders, book.group, machines.composeMainGroup(), members.voters, done),
  );
  const { words } = decodeCbor(rescued!.composite.query(JOURNAL, encodeCbor(null))) as { words: string[] };
  if (words.sort().join() !== expected) run.fail("V13", `the rescued state has ${words.join()}, not ${expected}`);
  return book;
};

/** While a majority lacks memory, a command that would enlarge the state of a reducer must be refused. */
const fillMemory: Episode = async ({ run, random, flaws, books }) => {
  const book = books.reducers[0]!;
  const spared = random.pick(ALL);
  flaws.fullNodes = ALL.filter((node) => node !== spared);
  await eventually(run.world, "V14", async () => {
    const error = await books.write(book, { word: books.newWord(book) });
    return error?.code === "MEMORY_FULL" ? undefined : `only node ${spared} has memory, but a state still grows`;
  });
  flaws.fullNodes = [];
  return book;
};

const makeMistakes: Episode = async ({ run, client, random, books }) => {
  const book = random.pick(books.reducers);
  for (const mistake of MISTAKES) await books.write(book, { word: books.newWord(book), mistake });
  const code = await codeOf(client.machine(notes("notes")).read(true, PATIENT));
  if (code !== "BAD_COMMAND") run.fail("V13", `a query that throws has ended with "${code}"`);
  const garbage = await codeOf(client.client.read("notes", Uint8Array.of(0xff), PATIENT));
  const tooNew = await codeOf(
    client.client.call("notes@2", encodeCbor({ word: books.newWord(book) }), { timeoutMs: 3_000 }),
  );
  if (garbage !== "BAD_COMMAND" || tooNew === "") run.fail("V13", `invalid requests got "${garbage}" and "${tooNew}"`);
  return book;
};

const failImage: Episode = async ({ run, cluster, random, flaws, books }) => {
  const book = books.all.find(({ name }) => name === JOURNAL)!;
  const node = random.pick(cluster.nodes);
  flaws.failingImage = node.id;
  for (let count = 0; count < 5; count++) await books.write(book, { word: books.newWord(book) });
  await run.world.sleep(1_000);
  flaws.failingImage = 0;
  await books.settle(book);
  if (node.replica()!.state().checkpointTo === 0) return book;
  flaws.failingRestore = node.id;
  flaws.restoreOverflows = random.below(2) === 0;
  if ((await codeOf(node.restart())) === "") run.fail("V14", `node ${node.id} serves a state that it cannot restore`);
  flaws.failingRestore = 0;
  await node.restart();
  return book;
};

/** A node that needs a peer's snapshot and cannot load it must fail, blame its machine, and recover with mended code. */
const failInstall: Episode = async ({ run, cluster, random, flaws, books }) => {
  // With a machine of the application, the node might become the keeper, and need no snapshot.
  const book = books.builtIn;
  const [word, node] = [books.newWord(book), random.pick(cluster.nodes)];
  flaws.wrongResults.set(word, node.id);
  flaws.failingRestore = node.id;
  flaws.restoreOverflows = random.below(2) === 0;
  if ((await books.write(book, { word })) === null || flaws.completed.has(word)) {
    await eventually(run.world, "V14", () =>
      node.failures.length > 0 ? undefined : `node ${node.id} cannot load a snapshot, and does not fail`,
    );
    const { state, error, damagedPlaces } = node.assembled.status();
    const expected = flaws.restoreOverflows ? "OUT_OF_RESOURCES" : "MACHINE_FAULT";
    if (state !== "failed" || error !== expected || damagedPlaces > 0)
      run.fail("V14", `the machine of node ${node.id} has thrown, but its status says ${state} and ${error}`);
  }
  flaws.failingRestore = 0;
  flaws.wrongResults.delete(word);
  node.failures.length = 0;
  await node.restart();
  return book;
};

/** The commands take no time, so the time of audits must not make a checkpoint due, which would order the next audit. */
const slowDownImages: Episode = async ({ run, cluster, flaws, books }) => {
  const book = books.all.find(({ name }) => name === JOURNAL)!;
  const leader = await cluster.leader();
  const countCheckpoints = (): number => leader.replica()!.status().counters["checkpoints-for-replay-time"] ?? 0;
  const before = countCheckpoints();
  flaws.onImage = (node) => node === leader.id && leader.clocks.spend(SLOW_IMAGE_MS);
  for (let count = 0; count < 2; count++) {
    await books.write(book, { word: books.newWord(book) });
    await run.world.sleep(2 * SLOW_IMAGE_MS);
  }
  flaws.onImage = () => undefined;
  if (countCheckpoints() > before) run.fail("V14", `node ${leader.id} takes checkpoints because its audits are slow`);
  // Later episodes need prompt audits, which a node with slow ones orders only rarely.
  await leader.restart();
  return book;
};

/** A session that never releases results must end, and no other one. */
const hoardResults: Episode = async ({ run, cluster, random, books }) => {
  const book = books.reducers[0]!;
  const findLeader = (): Promise<Replica> =>
    run.world.until(() => cluster.nodes.map((node) => node.replica()).find((each) => each?.state().openBallot));
  const [hoarder, modest] = [new RawSession(findLeader), new RawSession(findLeader)];
  for (const session of [hoarder, modest]) await session.open(1 + random.below(2 ** 30), 60_000);
  hoarder.releases = false;
  const resultLength = random.pick([0, 2 * LIMITS.unreleasedBytesTotalMax]);
  let code = "";
  for (let count = 0; count <= LIMITS.settlementsMax && code !== "SESSION_ENDED"; count++)
    code = await codeOf(hoarder.call(book.name, encodeCbor({ word: books.newWord(book), resultLength })));
  if (code !== "SESSION_ENDED") run.fail("V14", `a session that releases no results still lives, and got "${code}"`);
  await modest.call(SESSION_MACHINE, sessionCommands.encodeClose());
  return book;
};

export const EPISODES: Readonly<Record<string, Episode>> = {
  "step overflowed": overflow,
  "state torn": tearState,
  "timers failed": failTimers,
  "step skipped by an operator": skipByOrder,
  "wrong result returned": returnWrongResult,
  "state trusted": trustOneState,
  "mistakes made": makeMistakes,
  "disks rescued": rescueDisks,
  "memory filled": fillMemory,
  "image failed": failImage,
  "install failed": failInstall,
  "images slow": slowDownImages,
  "results hoarded": hoardResults,
};
