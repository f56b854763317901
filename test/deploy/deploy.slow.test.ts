import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";

import { createProgram } from "../../packages/cli/src/program.ts";
import { BIN } from "../quorate/command.ts";
import { exampleFile, lacks, readExample as read } from "./files.ts";

/**
 * Returns the names of the settings that `quorate serve` takes, as keys of its file and as
 * variables.
 */
async function settings(): Promise<{ readonly keys: ReadonlySet<string>; readonly variables: ReadonlySet<string> }> {
  const serve = (await createProgram("serve")).commands.find((command) => command.name() === "serve")!;
  const variables = serve.options.map((option) => `QUORATE_${option.name().toUpperCase().replaceAll("-", "_")}`);
  return { keys: new Set(serve.options.map((option) => option.attributeName())), variables: new Set(variables) };
}

test("the example of a settings file has only keys that quorate serve knows", async () => {
  const { keys } = await settings();
  for (const key of Object.keys(JSON.parse(read("quorate.json")) as object)) assert.ok(keys.has(key), key);
});

test("the containers set only variables that quorate knows", async () => {
  const { variables } = await settings();
  const known = new Set([...variables, "QUORATE_ENDPOINTS"]);
  const used = ["Dockerfile", "compose.yaml", "kubernetes.yaml"].flatMap(
    (file) => read(file).match(/QUORATE_\w+/gu) ?? [],
  );
  assert.ok(used.length > 10);
  for (const variable of used) assert.ok(known.has(variable), variable);
});

for (const name of ["quorate.service", "quorate@.service"])
  test(`systemd accepts ${name}`, { skip: lacks("systemd-analyze", "--version") }, () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-unit-"));
    try {
      const unit = join(folder, name);
      // systemd also checks that the program exists.
      writeFileSync(unit, read(name).replace("/usr/local/bin/quorate", BIN));
      const { status, stderr } = spawnSync("systemd-analyze", ["verify", "--man=no", unit], { encoding: "utf8" });
      assert.equal(status, 0, stderr);
      assert.doesNotMatch(stderr, /quorate(@\w*)?\.service/u);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

test("the template has all settings of the plain unit, and its four nodes leave memory for the system", () => {
  const template = read("quorate@.service");
  const missing = read("quorate.service")
    .split("\n")
    .filter((line) => !template.split("\n").includes(line));
  assert.deepEqual(
    missing.map((line) => line.split("=")[0]),
    ["Description", "ExecStart", "StateDirectory"],
  );
  assert.ok(4 * Number(/^MemoryMax=(\d+)%$/mu.exec(template)![1]) <= 90);
});

test("Kubernetes accepts every resource", async () => {
  const resources = parseAllDocuments(read("kubernetes.yaml")).map(
    (document) => document.toJS() as { apiVersion: string; kind: string },
  );
  for (const resource of resources) {
    const { apiVersion, kind } = resource;
    const models = (await import(`kubernetes-models/${apiVersion}/${kind}`)) as Record<
      string,
      new (data: object) => { validate(): void }
    >;
    new models[kind]!(resource).validate();
  }
  assert.deepEqual(
    resources.map(({ kind }) => kind),
    ["Service", "PodDisruptionBudget", "NetworkPolicy", "StatefulSet"],
  );
});

test("Kubernetes replaces no pod by itself, and Prometheus may connect from its own namespace", () => {
  const resources = parseAllDocuments(read("kubernetes.yaml")).map((document) => document.toJS());
  const specOf = (kind: string) => resources.find((resource) => resource.kind === kind).spec;
  assert.equal(specOf("StatefulSet").updateStrategy.type, "OnDelete");
  // Both selectors must be in one entry. As two entries, they would admit the whole namespace.
  assert.deepEqual(Object.keys(specOf("NetworkPolicy").ingress[0].from.at(-1)), ["namespaceSelector", "podSelector"]);
});

/** How Docker Compose is started here: as a program of its own, or as a part of `docker`. */
const compose = lacks("docker-compose", "version") === false ? ["docker-compose"] : ["docker", "compose"];

test("Docker Compose accepts its file", { skip: lacks(compose[0]!, ...compose.slice(1), "version") }, () => {
  const [program, ...args] = compose;
  const { status, stderr } = spawnSync(
    program!,
    [...args, "--file", exampleFile("compose.yaml"), "config", "--quiet"],
    { encoding: "utf8" },
  );
  assert.equal(status, 0, stderr);
});
