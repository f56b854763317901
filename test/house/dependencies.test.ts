import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { findPackageJSON } from "node:module";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

interface Manifest {
  readonly name: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
}

function readManifest(file: string): Manifest {
  return JSON.parse(readFileSync(file, "utf8")) as Manifest;
}

// Yarn 1 and `npm install --legacy-peer-deps` install no peers.
test("each peer that a library needs is a dependency of the package", () => {
  const root = fileURLToPath(new URL("../../package.json", import.meta.url));
  const declared = readManifest(root).dependencies!;
  const undeclared: string[] = [];
  // The loop also visits the files that it adds.
  const files = new Set([root]);
  for (const file of files) {
    const { name, dependencies = {}, peerDependencies = {}, peerDependenciesMeta = {} } = readManifest(file);
    for (const dependency of Object.keys(dependencies)) files.add(findPackageJSON(dependency, file)!);
    for (const peer of Object.keys(peerDependencies)) {
      const isOptional = peerDependenciesMeta[peer]?.optional === true;
      if (!isOptional && !(peer in declared) && !(peer in dependencies)) undeclared.push(`${peer}, for ${name}`);
    }
  }
  assert.ok(files.size > Object.keys(declared).length, "it has visited the libraries of libraries");
  assert.deepEqual(undeclared, []);
});
