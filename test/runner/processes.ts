/**
 * Decides which test files share a process, and in which order the processes start. Most files need less time than it
 * takes to bundle, load and optimize the code that they test.
 */
import { readFileSync } from "node:fs";
import { sep } from "node:path";
import { isUnitTest, TEST_FOLDER, tierOf } from "./find.ts";

const QUICK_FILES_PER_PROCESS_MAX = 100;
const SLOW_FILES_PER_PROCESS_MAX = 20;
const ABRIDGED_FILES_PER_PROCESS_MAX = 36;
/** Hooks of a file, what it awaits while it loads, and its changes to the process would affect the tests of other files. */
const NEEDS_OWN_PROCESS =
  /^(?:before|after)(?:Each)?\(|^(?:(?:const|let) .* = \(?)?await |\bprocess\.(?:chdir\(|env\[.*\] = )/mu;
const VIRTUAL_CLUSTER = /\/virtual-(?:cluster|replicas)\.ts"/u;
const REAL_PARTS = /from "(?:quorate"|node:(?:child_process|http|net)"|.*\/command\.ts")/u;

/** These take minutes. They start first, in this order, so that no core is idle while the last of them ends. */
const LONG_FILES = [
  /^quorate\/deploys\./u,
  /^compat\/(?:upgrade-|last-manual)/u,
  /^(?:release|crash)\/.*\.slow\./u,
  /^sim\/(?:simulate|next-release|(?:\w+\/)+(?:each-kind|hunt|own-machine|run|scenario|shares|shrink|calls))\.(?:slow|release)\./u,
  /^sim\/user-bugs\//u,
  /^docs\/(?:simulate|site|standby)\./u,
  /^compat\/manuals\./u,
  /^model\/long\//u,
  /^server\/(?:small-heap|full-memory)\./u,
  /^paxos\/explore\/bugs\.release\./u,
  /^cluster\/disk-space\/.*\.release\./u,
  /^etcd\/(?:kubernetes|move-in)\./u,
  /^cli\/(?:\w+\/)*(?:cli|lock-run|member|operator-commands)\.(?:slow|release)\./u,
];

function nameOf(file: string): string {
  return file.slice(TEST_FOLDER.length).replaceAll(sep, "/");
}

/** Returns the index in `LONG_FILES`, or their number for any other file. */
function rankOf(file: string): number {
  const index = LONG_FILES.findIndex((pattern) => pattern.test(nameOf(file)));
  return index < 0 ? LONG_FILES.length : index;
}

/** Such a file starts real nodes, and waits for much of its time. */
export function isInRealTime(file: string): boolean {
  if (tierOf(file) === "quick" || isUnitTest(file)) return false;
  const source = readFileSync(file, "utf8");
  return !VIRTUAL_CLUSTER.test(source) || REAL_PARTS.test(source);
}

/** @param isAbridged - no file in virtual time is long then. */
function canShare(file: string, isAbridged: boolean): boolean {
  if (rankOf(file) < LONG_FILES.length && !(isAbridged && tierOf(file) === "slow")) return false;
  if (isInRealTime(file)) return false;
  return !NEEDS_OWN_PROCESS.test(readFileSync(file, "utf8"));
}

/** Files of one kind run mostly the same code. */
function kindOf(file: string): string {
  // A process that ran both the built simulator and its source would have to optimize both.
  const usesBuiltSimulator = readFileSync(file, "utf8").includes('from "quorate/sim"');
  return `${nameOf(file).split("/")[0]} ${tierOf(file)} ${usesBuiltSimulator}`;
}

/** Returns the files of shard `number`, from 1 to `count`. Whole processes are dealt out, so the long ones spread evenly. */
export function selectShard(files: readonly string[], number: number, count: number): string[] {
  return planProcesses(files)
    .filter((_files, index) => index % count === number - 1)
    .flat()
    .sort();
}

/** Returns the files of each process, in the order in which the processes start. */
export function planProcesses(files: readonly string[], isAbridged: boolean = false): string[][] {
  const processes: string[][] = [];
  const lastOfKind = new Map<string, string[]>();
  for (const file of files) {
    if (!canShare(file, isAbridged)) {
      processes.push([file]);
      continue;
    }
    const kind = kindOf(file);
    const slowFilesMax = isAbridged ? ABRIDGED_FILES_PER_PROCESS_MAX : SLOW_FILES_PER_PROCESS_MAX;
    const filesMax = tierOf(file) === "quick" ? QUICK_FILES_PER_PROCESS_MAX : slowFilesMax;
    const last = lastOfKind.get(kind);
    if (last !== undefined && last.length < filesMax) last.push(file);
    else {
      processes.push([file]);
      lastOfKind.set(kind, processes.at(-1)!);
    }
  }
  return processes.sort((one, other) => rankOf(one[0]!) - rankOf(other[0]!) || other.length - one.length);
}
