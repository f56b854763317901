/** A node does not start without the machines that its data has, so `quorate up` remembers the flags that add them. */
import { existsSync } from "node:fs";
import { join, relative, resolve } from "node:path";

import { readTextFile, replaceFile, shellWord } from "@quorate/io";
import { fields, flag, listOf, readJson, text } from "@quorate/io/json";
import { loadMachines } from "../../shared/load-machines.ts";
import { printMessage } from "../../shared/output.ts";

interface Needs {
  readonly allowDeploy: boolean;
  readonly actors: boolean;
  readonly machines: readonly MachineFile[];
}

interface MachineFile {
  readonly name: string;
  /** Relative to the data folder, so that a project can move. */
  readonly file: string;
}

interface GivenFlags {
  readonly allowDeploy: boolean;
  readonly app?: string;
  readonly actors: boolean;
  readonly machine: readonly string[];
}

const FILE = "up.json";
const SCHEMA = fields({ allowDeploy: flag, actors: flag, machines: listOf(fields({ name: text, file: text })) });

/** Adds what earlier starts in `data` had to the flags, and says so. A given file replaces that of the same machine. */
export async function findNeeds(data: string, flags: GivenFlags): Promise<Needs> {
  const given: Needs = {
    allowDeploy: flags.allowDeploy || flags.app !== undefined,
    actors: flags.actors,
    machines: await findMachines(data, flags.machine),
  };
  const file = join(data, FILE);
  if (!existsSync(file)) return given;
  const earlier = readJson({ file, text: readTextFile(file) }, SCHEMA);
  const others = earlier.machines.filter(({ name }) => !given.machines.some((each) => each.name === name));
  const gone = others.filter((each) => !existsSync(resolve(data, each.file)));
  for (const each of gone)
    printMessage(`${pathOf(data, each)} is gone. Name the file of the machine "${each.name}" with --machine`);
  const needs: Needs = {
    allowDeploy: given.allowDeploy || earlier.allowDeploy,
    actors: given.actors || earlier.actors,
    machines: [...given.machines, ...others.filter((each) => !gone.includes(each))],
  };
  const added = flagsOf(data, needs).filter((each) => !flagsOf(data, given).includes(each));
  if (added.length > 0) printMessage(`${file} adds ${added.map((each) => shellWord(each)).join(" ")}`);
  return needs;
}

/** Call it once the nodes serve, so that a mistake in a flag is not repeated. */
export async function rememberNeeds(data: string, needs: Needs): Promise<void> {
  const file = join(data, FILE);
  if (flagsOf(data, needs).length > 0 || existsSync(file))
    await replaceFile(file, `${JSON.stringify(needs, null, 2)}\n`);
}

/** Returns the arguments of `quorate serve`. */
export function flagsOf(data: string, { allowDeploy, actors, machines }: Needs): string[] {
  return [
    ...new Set(machines.map((each) => `--machine=${pathOf(data, each)}`)),
    ...(actors ? ["--actors"] : []),
    ...(allowDeploy ? ["--allow-deploy"] : []),
  ];
}

function pathOf(data: string, { file }: MachineFile): string {
  return relative(".", resolve(data, file));
}

async function findMachines(data: string, files: readonly string[]): Promise<MachineFile[]> {
  const found: MachineFile[] = [];
  const write = process.stdout.write.bind(process.stdout);
  // What a file prints would spoil the output of --json. The nodes' output is dropped, too.
  process.stdout.write = () => true;
  try {
    for (const file of files)
      for (const { name } of await loadMachines([file])) found.push({ name, file: relative(data, file) });
  } finally {
    process.stdout.write = write;
  }
  return found;
}
