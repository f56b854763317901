import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, posix, sep } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { importCircles } from "./import-circles.ts";
import { importsOf, refusal, rooms } from "./import-rules.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

function sourceFiles(folder: string): string[] {
  return readdirSync(join(root, folder, "src"), { recursive: true, encoding: "utf8" })
    .map((file) => file.split(sep).join("/"))
    .filter((file) => /\.[cm]?[jt]sx?$/u.test(file))
    .sort();
}

for (const [name, room] of Object.entries(rooms)) {
  let parsed: ReadonlyMap<string, readonly (string | null)[]> | undefined;
  const importsByFile = () =>
    (parsed ??= new Map(
      sourceFiles(room.folder).map((file) => [
        file,
        importsOf(file, readFileSync(join(root, room.folder, "src", file), "utf8")),
      ]),
    ));

  test(`every import in ${room.folder} is allowed by the import table`, () => {
    assert.notEqual(importsByFile().size, 0, `${room.folder}/src has no source file`);
    const refused: string[] = [];
    for (const [file, specifiers] of importsByFile()) {
      for (const specifier of specifiers) {
        const why = refusal(name, file, specifier);
        if (why !== null) refused.push(`${room.folder}/src/${file}: ${why}`);
      }
    }
    assert.deepEqual(refused, []);
  });

  test(`no files of ${room.folder} import each other in a circle, not even for types`, () => {
    const imports = new Map<string, readonly string[]>();
    for (const [file, specifiers] of importsByFile()) {
      const own = specifiers.filter((specifier) => specifier?.startsWith(".") === true);
      imports.set(
        file,
        own.map((specifier) => posix.join(posix.dirname(file), specifier!)),
      );
    }
    assert.deepEqual(importCircles(imports), []);
  });

  // packages/quorate has no manifest of its own: it is the source of the root package.
  if (name === "quorate") continue;
  test(`the manifest of ${room.folder} depends on what its row of the table names, and on nothing else`, () => {
    const fromTable = [
      ...room.arrows.map((entry) => entry.split("/").slice(0, 2).join("/")),
      ...Object.keys(room.libraries),
    ];
    assert.deepEqual(dependenciesOf(room.folder), [...new Set(fromTable)].sort());
  });
}

function dependenciesOf(folder: string): string[] {
  const manifest = JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8")) as {
    dependencies?: Record<string, string>;
  };
  return Object.keys(manifest.dependencies ?? {}).sort();
}

test("the root package, which users install, depends on the libraries of all packages, and on no build tool", () => {
  const libraries = Object.values(rooms).flatMap((room) => Object.keys(room.libraries));
  assert.deepEqual(
    dependenciesOf("."),
    [...new Set(libraries)].filter((name) => !["esbuild", "oxc-parser"].includes(name)).sort(),
  );
});

test("the import table names every package that exists, and no other", () => {
  const packages = readdirSync(join(root, "packages"))
    .map((name) => `packages/${name}`)
    .filter((folder) => existsSync(join(root, folder, "tsconfig.json")));
  assert.deepEqual(
    Object.values(rooms)
      .map((room) => room.folder)
      .sort(),
    [...packages, "sim"].sort(),
  );
});

test("every way to name a module is seen: import, export from, import(), import type, import x = require()", () => {
  const source = `
    import "a"; import type { B } from "b"; import { type C } from "c"; export * from "d"; export { e } from "e";
    export type { F } from "f"; const g = await import("g"); type H = import("h").H; import i = require("i");
    const computed = await import(g); export const own = 1; // import "comment"
    const text = 'import "text"';`;
  assert.deepEqual(importsOf("x.ts", source), ["a", "b", "c", "d", "e", "f", "g", "h", "i", null]);
});

test("import circles are found, and files that only lead to them are not part of them", () => {
  const imports = new Map([
    ["start", ["a", "end"]],
    ["a", ["b"]],
    ["b", ["c", "end"]],
    ["c", ["a"]],
    ["end", []],
  ]);
  assert.deepEqual(importCircles(imports), [["a", "b", "c"]]);
});

test("a source that does not parse is an error, not a file without imports", () => {
  assert.throws(() => importsOf("x.ts", "import { from"), /x\.ts does not parse/u);
});

const forbidden: readonly (readonly [room: string, file: string, specifier: string | null])[] = [
  ["paxos", "engine.ts", "@quorate/machine"],
  ["paxos", "engine.ts", "node:fs"],
  ["paxos", "engine.ts", "cbor-x"],
  ["paxos", "engine.ts", "../../machine/src/index.ts"],
  ["paxos", "engine.ts", "./ballot"],
  ["paxos", "engine.ts", null],
  ["base", "codec.ts", "cbor-x"],
  ["base", "errors.ts", "@quorate/machine"],
  ["machine", "compose/compose.ts", "fs"],
  ["keyed", "effects/outbox.ts", "../rooms/keyed.ts"],
  ["machine", "compose/compose.ts", "@quorate/keyed"],
  ["cluster", "runtime/timers.ts", "../groups/keyed-groups.ts"],
  ["check", "search.ts", "@quorate/machine"],
  ["kv", "client/kv.ts", "@quorate/lock"],
  ["kv", "client/kv.ts", "@quorate/client"],
  ["kv", "client/kv.ts", "sorted-btree"],
  ["lock", "machine/grant.ts", "@quorate/kv"],
  ["client", "client.ts", "@quorate/net"],
  ["client", "client.ts", "node:timers"],
  ["log", "wal/segment.ts", "node:fs"],
  ["log", "wal/segment.ts", "../replica/replica.ts"],
  ["log", "wal/segment.ts", "../store/snapshots.ts"],
  ["log", "format/part.ts", "../store/snapshots.ts"],
  ["log", "replica/apply/applier.ts", "../repair/repair.ts"],
  ["log", "replica/repair/repair.ts", "../group-replica.ts"],
  ["log", "wal/segment.ts", "../node/node-disk.ts"],
  ["log", "wal/segment.ts", "../index.ts"],
  ["machine", "step/call.ts", "../date/date-machine.ts"],
  ["app", "machines/run-record-logic.ts", "../old-logs/in-log-logic.ts"],
  ["log", "disk/disk.ts", "../transport/transport.ts"],
  ["log", "transport/transport.ts", "../disk/disk.ts"],
  ["log", "node/node-disk.ts", "../wal/segment.ts"],
  ["log", "suite/index.ts", "../node/index.ts"],
  ["log", "limits.ts", "./host/host.ts"],
  ["log", "index.ts", "./node/index.ts"],
  ["log", "unknown/file.ts", "../disk/disk.ts"],
  ["log", "host/host.ts", "@quorate/net"],
  ["net", "codec/tags.ts", "ws"],
  ["net", "codec/tags.ts", "node:buffer"],
  ["net", "codec/tags.ts", "../limits.ts"],
  ["net", "handshake.ts", "@quorate/kv"],
  ["net", "handshake.ts", "@quorate/log/node"],
  ["sim", "world/world.ts", "@quorate/log/node"],
  ["sim", "world/world.ts", "@quorate/net/node"],
  ["net", "server/client-port.ts", "ws"],
  ["net", "server/client-port.ts", "node:net"],
  ["sim", "world/world.ts", "ws"],
  ["sim", "world/world.ts", "node:fs"],
  ["sim", "world/world.ts", "quorate"],
  ["sim", "world/virtual-cluster.ts", "../campaign/ghost/ghost.ts"],
  ["sim", "world/virtual-cluster.ts", "../faults/injector.ts"],
  ["sim", "faults/table.ts", "../campaign/model/model-cluster.ts"],
  ["sim", "faults/table.ts", "../simulate/options.ts"],
  ["sim", "search/read-repro.ts", "../campaign/scenarios/draw.ts"],
  ["sim", "simulate/run/nodes.ts", "../../campaign/invariants/checks.ts"],
  ["sim", "simulate/simulate.ts", "../campaign/campaign.ts"],
  ["sim", "simulate/files/tree.ts", "../run/run.ts"],
  ["sim", "campaign/campaign.ts", "../simulate/simulate.ts"],
  ["sim", "campaign/ghost/ghost.ts", "../model/operator.ts"],
  ["sim", "index.ts", "./campaign/campaign.ts"],
  ["server", "connect.ts", "@quorate/sim"],
  ["server", "connect.ts", "commander"],
  ["sdk", "connection.ts", "node:os"],
  ["unknown", "index.ts", "./x.ts"],
];
for (const [room, file, specifier] of forbidden) {
  test(`${room}/src/${file} is refused the import of ${specifier ?? "something computed"}`, () => {
    assert.notEqual(refusal(room, file, specifier), null);
  });
}

const allowed: readonly (readonly [room: string, file: string, specifier: string])[] = [
  ["paxos", "quorum/zones.ts", "../ballot.ts"],
  ["base", "sorted/sorted-map.ts", "sorted-btree"],
  ["kv", "client/kv.ts", "@quorate/machine"],
  ["log", "host/host.ts", "../replica/replica.ts"],
  ["log", "host/host.ts", "../wal/group-log.ts"],
  ["log", "replica/replica.ts", "./reads.ts"],
  ["log", "wal/segment.ts", "../limits.ts"],
  ["log", "node/node-disk.ts", "../disk/disk.ts"],
  ["log", "node/node-disk.ts", "node:fs"],
  ["log", "index.ts", "./host/host.ts"],
  ["net", "handshake.ts", "./codec/tags.ts"],
  ["net", "node/socket.ts", "ws"],
  ["sim", "world/network.ts", "@quorate/net/codec"],
  ["sim", "search/repro.ts", "node:fs"],
  ["server", "create-node.ts", "@quorate/log/node"],
];
for (const [room, file, specifier] of allowed) {
  test(`${room}/src/${file} may import ${specifier}`, () => {
    assert.equal(refusal(room, file, specifier), null);
  });
}
