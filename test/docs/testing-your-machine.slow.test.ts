import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fromReducer, type MachineDefinition, type ReducerShape } from "@quorate/machine";
import { guardSources } from "@quorate/server/guard-sources";
import { listChecks as machineSuite } from "../../packages/quorate/src/machine-suite/index.ts";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

// As an import of `quorate` does.
guardSources();

const page = readFileSync(new URL("../../docs/guide/testing-your-machine.md", import.meta.url), "utf8");

test("the machine on the page on testing a machine passes its suite", async () => {
  await using folder = exampleFolder();
  const { code, stdout, stderr } = await runExample(
    folder.path,
    examplesOf("guide/testing-your-machine.md").join("\n"),
    [],
  );
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /queue: a command that throws leaves the state unchanged/u);
});

type Names = MachineDefinition<ReducerShape<string[], string, number>>;

/** Makes the queue of the page, with another body of `apply`. */
function queue(apply: (names: string[], name: string) => readonly [string[], number], version: number = 1): Names {
  return fromReducer({ name: "queue", version, versionMin: 1, versionFor: () => 1, initial: [], apply });
}

test("each mistake on that page fails the check that it names", () => {
  const right = queue((names, name) => [[...names, name], names.length + 1]);
  let served = 0;
  const mistakes: readonly Names[] = [
    queue((names, name) => [names, names.push(name)]),
    queue((names, name) => [[...names, name], Math.random()]),
    queue((names, name) => [[...names, name], ++served]),
    queue((names, name) => [[...names, name], names.length], 2),
  ];
  const rows = [...page.split("## What it finds")[1]!.matchAll(/^\| .* \| (.*) \|$/gm)].map((match) => match[1]!);
  const named = rows.slice(2);
  assert.equal(named.length, mistakes.length);
  mistakes.forEach((machine, index) => {
    const checks = machineSuite(machine, { command: (random) => `${Math.floor(random() * 3)}`, previous: right });
    const failsAll = named[index]!.startsWith("each check that calls it");
    const check = checks.find(({ name }) => name.startsWith(`queue: ${failsAll ? "the same steps" : named[index]}`));
    assert.ok(check !== undefined, named[index]);
    assert.throws(check.run, failsAll ? /"apply" used Math\.random\(\)/ : /this does not hold/);
  });
});

test("the error on that page is what the suite prints", () => {
  let served = 0;
  const machine = queue((names, name) => [[...names, name], ++served]);
  const [, determinism] = machineSuite(machine, { command: () => "Ann" });
  assert.throws(determinism!.run, { message: /```\n(the same steps[^`]*)\n```/.exec(page)![1] });
});
