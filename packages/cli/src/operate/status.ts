import { QuorateError, showBytes } from "@quorate/base";
import { adviseOnFullDisk, type Client, LEFT_BEHIND } from "@quorate/client";
import { isLeftBehind, NodeAccess, requireOneCluster } from "@quorate/cluster";
import { describeRisk, STANDBY_RISKS } from "@quorate/placement";
import type { Command } from "commander";

import { endpointOf, parseNodeIds } from "@quorate/sdk";
import { printOldDataAdvice } from "../shared/old-data.ts";
import { type CommonOptions, withCluster } from "../shared/options.ts";
import { printJson, printMessage, printTable } from "../shared/output.ts";
import { describeHaltedStores, findHaltedStores } from "./halted-stores.ts";
import { explainLostVotes, explainMissingLeader, explainNonMembers, hasFailed, type NodeAnswer } from "./quorum.ts";

const TIMEOUT_MS = 1_500;
const COLUMNS = ["node", "pid", "role", "ballot", "chosen", "applied", "revision", "digest", "logBytes"] as const;

/**
 * Adds the command `quorate status`, which prints one line per node. It fails if no node leads, or if a machine is stopped.
 */
export function addStatus(program: Command, withCommon: (command: Command) => Command): void {
  withCommon(program.command("status")).action(async (options: CommonOptions) => {
    const { answers, haltedStores } = await withCluster(options, async (quorate) => {
      const all = await askAll(quorate.client, options);
      const readsLogs = explainMissingLeader(all) === "";
      return {
        answers: all,
        haltedStores: readsLogs ? await findHaltedStores(quorate, all, options.timeout ?? TIMEOUT_MS) : null,
      };
    });
    // Scripts expect a list of nodes, so each node carries what is true of the cluster.
    if (options.json) printJson(answers.map((answer) => ({ ...answer, ...haltedStores })));
    else {
      const rows = answers.map((answer) => [
        answer.endpoint,
        ...COLUMNS.map((column) => (column === "role" ? roleOf(answer) : (answer[column] ?? "-"))),
        ...[answer["dataBytes"], answer["cacheBytes"]].map((bytes) =>
          bytes === undefined ? "-" : showBytes(Number(bytes)),
        ),
      ]);
      printTable(["endpoint", ...COLUMNS, "dataOnDisk", "cache"], rows);
      for (const line of [
        ...unreachableIn(answers),
        ...failuresIn(answers),
        ...differencesIn(answers),
        ...haltsIn(answers),
        ...linesIn(answers, "stopProblems"),
        ...(haltedStores === null ? [] : describeHaltedStores(haltedStores)),
        ...groupProblemsIn(answers),
        ...rangeProblemsIn(answers),
        ...backgroundProblemsIn(answers),
        ...standbyRisksIn(answers),
        ...explainNonMembers(answers),
        ...explainLostVotes(answers),
        ...diskProblemsIn(answers),
        ...slowNodesIn(answers),
        ...memoryProblemsIn(answers),
        ...missingCopiesIn(answers),
        ...unresolvedPeersIn(answers),
        ...brokenLinksIn(answers),
        ...clocksAndEffectsIn(answers),
        ...appProblemsIn(answers),
        ...stoppedTimersIn(answers),
        ...slowMachinesIn(answers),
        ...overloadIn(answers),
      ])
        printMessage(line);
    }
    requireOneCluster(answers);
    const why = explainMissingLeader(answers);
    if (why === "") return requireRunningMachines(answers);
    if (answers.some(({ oldData }) => oldData !== undefined)) await printOldDataAdvice(options);
    throw new QuorateError("NO_LEADER", why, { outcome: "not-applied" });
  });
}

/**
 * Asks the nodes in `--endpoints` for their status, and then the other nodes whose addresses they
 * report. A node that this command cannot reach is asked through a peer.
 *
 * @throws QuorateError `NO_REPLICA` if no node answers.
 */
export async function askAll(client: Client, options: CommonOptions): Promise<readonly NodeAnswer[]> {
  const { timeout: timeoutMs = TIMEOUT_MS } = options;
  const endpoints = options.endpoints.map((address) => endpointOf(address));
  const nodes = new NodeAccess(client);
  const ask = async (endpoint: string): Promise<NodeAnswer> => {
    try {
      return { endpoint, ...(await nodes.status(endpoint, { timeoutMs })) };
    } catch (error) {
      const endpointStatus = nodes.endpoints().find((each) => each.endpoint === endpoint);
      const node = endpointStatus?.node ?? 0;
      const why = (endpointStatus?.why ?? "") || (error instanceof Error ? error.message : String(error));
      return { endpoint, ...(node === 0 ? {} : { node }), state: "unreachable", why };
    }
  };
  const answers = await Promise.all(endpoints.map(ask));
  const others = nodes
    .endpoints()
    .filter((known) => known.node > 0 && !endpoints.includes(known.endpoint))
    .filter((known) => !answers.some(({ node }) => node === known.node));
  const hasAddress = ({ endpoint }: NodeAnswer): boolean => endpoint.includes("://");
  const more = await Promise.all(others.map(({ endpoint }) => ask(endpoint)));
  const all = [...answers, ...more.filter((answer) => answer.state !== "unreachable" || hasAddress(answer))].map(
    (answer): NodeAnswer =>
      isLeftBehind(client.endpoints(), answer)
        ? { endpoint: answer.endpoint, node: answer.node!, state: "superseded", why: LEFT_BEHIND }
        : answer,
  );
  if (all.some(({ why }) => why === undefined)) return all;
  const tried = all.map(({ endpoint, why }) => `${endpoint}: ${why}`).join("; ");
  throw new QuorateError("NO_REPLICA", `no node answered. ${tried}. Start a cluster with: quorate up`, {
    outcome: "not-applied",
  });
}

function requireRunningMachines(answers: readonly NodeAnswer[]): void {
  const names = linesIn(answers, "stoppedMachines").map((name) => `"${name}"`);
  if (names.length === 0) return;
  const subject = names.length === 1 ? `machine ${names[0]} is` : `the machines ${names.join(", ")} are`;
  throw new QuorateError("MACHINE_STOPPED", `${subject} stopped. Keys, locks and the other machines go on`, {
    outcome: "not-applied",
  });
}

/** Returns the lines of a field of all nodes, without duplicates. */
function linesIn(answers: readonly NodeAnswer[], field: string): readonly string[] {
  return [...new Set(answers.flatMap((answer) => String(answer[field] ?? "").split("\n")))].filter(Boolean);
}

function roleOf(answer: NodeAnswer): string {
  return hasFailed(answer) ? "failed" : (answer.role ?? answer.state!);
}

function failuresIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers
    .filter(hasFailed)
    .map(
      ({ node, failure, error }) =>
        `node ${node} has failed, and serves nothing until it is restarted: ${failure ?? error}`,
    );
}

function unreachableIn(answers: readonly NodeAnswer[]): readonly string[] {
  const runs = (id: number): boolean => answers.some(({ node, why }) => node === id && why === undefined);
  const members = answers.flatMap(({ voters, nonVoters = "" }) => [
    ...parseNodeIds(voters),
    ...parseNodeIds(String(nonVoters)),
  ]);
  const adviceFor = (node: number | undefined): string => {
    if (node !== undefined && runs(node)) return `Node ${node} answers at another address, so check this one`;
    if (node === undefined && members.length > 0 && members.every(runs))
      return "All members answer at other addresses, so check this one";
    return (
      `Start its node. If ${node === undefined ? "it" : `node ${node}`} has failed, its log says why. If it runs, check the network. ` +
      'If the disk is lost, follow "Replace a dead machine" in docs/operating/cluster.md'
    );
  };
  return answers.flatMap(({ endpoint, node, state, why, through }) => {
    if (through !== undefined)
      return [`this command cannot reach node ${node} directly, so it has asked through node ${through}`];
    return state === "unreachable" ? [`${endpoint} is unreachable (${why}). ${adviceFor(node)}`] : [];
  });
}

/** Returns why keyed state machines do not serve, as one sentence for each node. */
function groupProblemsIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, groupProblem = "" }) =>
    groupProblem === "" ? [] : [`keyed state machines on node ${node}: ${groupProblem}`],
  );
}

function rangeProblemsIn(answers: readonly NodeAnswer[]): readonly string[] {
  const hasReport = answers.some(({ repairReport }) => repairReport === 1);
  return [
    ...(hasReport
      ? ["keyed groups were repaired, and may have lost changes. See: quorate range report [--clear]"]
      : []),
    ...answers.flatMap(({ node, rangeProblem = "" }) =>
      rangeProblem === "" ? [] : [`ranges on node ${node}: ${rangeProblem}`],
    ),
    ...answers.flatMap(({ groupsInUse, groupsAdvised }) =>
      groupsAdvised === undefined
        ? []
        : `${groupsInUse} keyed groups share the same nodes. Calls and transactions get faster with: quorate group merge --count ${groupsAdvised}`,
    ),
  ];
}

function backgroundProblemsIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(
    ({
      node,
      standbyProblem = "",
      transactionProblem = "",
      effectProblem = "",
      deployProblem = "",
      etcdProblem = "",
      upgradeProblem = "",
      bug = "",
    }) =>
      [...new Set([standbyProblem, transactionProblem, effectProblem, deployProblem, etcdProblem, upgradeProblem, bug])]
        .filter((problem) => problem !== "")
        .map((problem) => `node ${node}: ${problem}`),
  );
}

/** Returns a line for each reason why the standby protects less than its settings promise. */
export function standbyRisksIn(answers: readonly NodeAnswer[]): readonly string[] {
  const found = answers.flatMap(({ standbyRisks = "" }) => String(standbyRisks).split(" "));
  const risks = STANDBY_RISKS.filter((risk) => found.includes(risk));
  return risks.map((risk) => `${describeRisk(risk)} See: quorate site status`);
}

function haltsIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, halt = "" }) => (halt === "" ? [] : [`node ${node} refuses requests: ${halt}`]));
}

function missingCopiesIn(answers: readonly NodeAnswer[]): readonly string[] {
  const count = answers.reduce((sum, { groupsLackingCopies = 0 }) => sum + Number(groupsLackingCopies), 0);
  if (count === 0) return [];
  return [`too few copies exist of ${count} of the groups of keyed state machines. To see more: quorate group list`];
}

function clocksAndEffectsIn(answers: readonly NodeAnswer[]): readonly string[] {
  const sum = (field: string): number => answers.reduce((all, answer) => all + Number(answer[field] ?? 0), 0);
  const clocks = answers.flatMap(({ clockProblems = "" }) => String(clockProblems).split("\n").filter(Boolean));
  const effects = `effects: ${sum("effectsFailed")} failed, of ${sum("effectsPending")} pending. See: quorate effect list`;
  const exchanges = answers
    .flatMap(({ longExchanges = "" }) => String(longExchanges).split("\n").filter(Boolean))
    .map((line) => `effects: ${line}. To end it, see: quorate effect drop --help`);
  return [...new Set(clocks), ...(sum("effectsFailed") === 0 ? [] : [effects]), ...exchanges];
}

function appProblemsIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, failingTimers, slowMethods, lostRunners, appProblems = "" }) => {
    const counts = `failing timers: ${failingTimers}, slow methods: ${slowMethods}, runners lost since its start: ${lostRunners}`;
    const lines = appProblems === "" ? [] : String(appProblems).split("\n");
    return (lines.length === 0 && !lostRunners ? [] : [...lines, counts]).map((line) => `node ${node}: ${line}`);
  });
}

function stoppedTimersIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ timerProblems = "" }) => String(timerProblems).split("\n").filter(Boolean));
}

function slowMachinesIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, slowMachines = "" }) =>
    String(slowMachines)
      .split("\n")
      .filter(Boolean)
      .map((line) => `node ${node}: ${line}`),
  );
}

function overloadIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, overload }) =>
    overload === undefined
      ? []
      : String(overload)
          .split("\n")
          .map((line) => `node ${node} is overloaded: ${line}`),
  );
}

/** A peer that this command cannot reach either has its own line, which is enough while the cluster has a leader. */
function brokenLinksIn(answers: readonly NodeAnswer[]): readonly string[] {
  const hasLeader = answers.some(({ role }) => role === "leader");
  const isRunning = (peer: number): boolean =>
    answers.some(({ node, state }) => node === peer && state !== "unreachable");
  return answers.flatMap(({ node, unreachablePeers, unreachableNodes = "" }) => {
    const lines = unreachablePeers === undefined ? [] : String(unreachablePeers).split("\n");
    const peers = parseNodeIds(String(unreachableNodes));
    return lines.filter((_, index) => !hasLeader || isRunning(peers[index]!)).map((line) => `node ${node} ${line}`);
  });
}

function unresolvedPeersIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, unresolvedPeers = "" }) =>
    unresolvedPeers === ""
      ? []
      : String(unresolvedPeers)
          .split("\n")
          .map((line) => `node ${node} ${line}`),
  );
}

function diskProblemsIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(
    ({ node, diskFull, diskStalled, checkpointError = "", damagedPlaces = 0, damage, ...rest }) => [
      ...(diskFull === 1 ? [`the disk of node ${node} is full: ${adviseOnFullDisk(rest)}`] : []),
      ...(diskStalled === 1
        ? [
            `the disk of node ${node} has completed no write for more than 5 s, so its groups lack a copy. Check the disk`,
          ]
        : []),
      ...(checkpointError === "" ? [] : [`node ${node} cannot save a checkpoint: ${checkpointError}`]),
      ...(damagedPlaces === 0
        ? []
        : [
            `node ${node} has found damage since its start (places: ${damagedPlaces}), first in ${damage}. Check its disk`,
          ]),
    ],
  );
}

function slowNodesIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap(({ node, avoidsLeading }) =>
    avoidsLeading === undefined ? [] : [`node ${node} avoids leading, because ${avoidsLeading}`],
  );
}

function memoryProblemsIn(answers: readonly NodeAnswer[]): readonly string[] {
  return answers.flatMap((answer) => {
    const {
      node,
      memory = "ok",
      memoryBytes = 0,
      memoryBytesMax = 0,
      oversizedKeys = 0,
      groupsPausedForMemory = 0,
    } = answer;
    const use = `node ${node} uses ${showBytes(Number(memoryBytes))} of ${showBytes(Number(memoryBytesMax))} of memory`;
    const effect = `${memory === "full" ? ", so" : ". At 75 %,"} writes that need more are refused unless the other nodes are a quorum`;
    return [
      ...(memory === "ok" ? [] : [`${use}${effect}: give it more memory, or delete data that stays in memory`]),
      ...(groupsPausedForMemory === 0
        ? []
        : [
            `node ${node} lacks memory, and takes no writes in ${groupsPausedForMemory} of its groups: they have one copy less`,
          ]),
      ...(oversizedKeys === 0
        ? []
        : [`node ${node} has ${oversizedKeys} keys that are too large to read; see its log`]),
    ];
  });
}

/** Returns the differences between the settings of the nodes, as sentences without duplicates. */
function differencesIn(answers: readonly NodeAnswer[]): ReadonlySet<string> {
  return new Set(
    answers.flatMap(({ differences = "" }) => (differences === "" ? [] : String(differences).split("\n"))),
  );
}
