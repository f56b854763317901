/**
 * The import table: which package may import what, as data, and the functions that check one import
 * against it.
 */
import { builtinModules } from "node:module";
import { posix } from "node:path";
import { parseSync, Visitor } from "oxc-parser";

/**
 * One row of the import table: a package, called a room here, and what it may import. Paths are
 * relative to the package's `src`. A folder ends with a slash, and `""` means all of `src`.
 */
export interface Room {
  /** The package's folder, relative to the root of the workspace. */
  readonly folder: string;
  /**
   * The packages of this project that it may import. Each entry point needs its own element, such
   * as `@quorate/log/node`.
   */
  readonly arrows: readonly string[];
  /** Third-party libraries that it may import, each with the only file or folder that may do so. */
  readonly libraries: Readonly<Record<string, string>>;
  /** The files and folders that may import `node:*` modules. */
  readonly nodePlaces: readonly string[];
  /** The only file that may import files that the user names. */
  readonly userFiles?: string;
}

const pure: Pick<Room, "libraries" | "nodePlaces"> = { libraries: {}, nodePlaces: [] };

export const rooms: Readonly<Record<string, Room>> = {
  paxos: { folder: "packages/paxos", arrows: [], ...pure },
  ranges: { folder: "packages/ranges", arrows: [], ...pure },
  base: {
    folder: "packages/base",
    arrows: [],
    libraries: {
      "cbor-x": "value/",
      "sorted-btree": "sorted/",
      filesize: "text/",
      ms: "text/",
      "fast-string-width": "text/show-table.ts",
    },
    nodePlaces: [],
  },
  machine: { folder: "packages/machine", arrows: ["@quorate/base", "@quorate/ranges"], ...pure },
  keyed: { folder: "packages/keyed", arrows: ["@quorate/base", "@quorate/machine", "@quorate/ranges"], ...pure },
  check: { folder: "packages/check", arrows: [], ...pure },
  kv: {
    folder: "packages/kv",
    arrows: ["@quorate/base", "@quorate/keyed", "@quorate/machine", "@quorate/ranges"],
    ...pure,
  },
  lock: { folder: "packages/lock", arrows: ["@quorate/base", "@quorate/machine"], ...pure },
  catalog: { folder: "packages/catalog", arrows: ["@quorate/base", "@quorate/machine", "@quorate/ranges"], ...pure },
  placement: {
    folder: "packages/placement",
    arrows: [
      "@quorate/base",
      "@quorate/catalog",
      "@quorate/keyed",
      "@quorate/lock",
      "@quorate/log",
      "@quorate/machine",
      "@quorate/paxos",
      "@quorate/ranges",
    ],
    ...pure,
  },
  client: {
    folder: "packages/client",
    arrows: ["@quorate/base", "@quorate/keyed", "@quorate/machine", "@quorate/ranges"],
    ...pure,
  },
  actor: {
    folder: "packages/actor",
    arrows: ["@quorate/base", "@quorate/client", "@quorate/keyed", "@quorate/machine"],
    ...pure,
  },
  app: {
    folder: "packages/app",
    arrows: ["@quorate/base", "@quorate/keyed", "@quorate/machine"],
    libraries: {},
    nodePlaces: [],
  },
  log: {
    folder: "packages/log",
    arrows: ["@quorate/base", "@quorate/paxos", "@quorate/machine"],
    libraries: {},
    nodePlaces: ["node/"],
  },
  net: {
    folder: "packages/net",
    arrows: [
      "@quorate/base",
      "@quorate/paxos",
      "@quorate/paxos/ballot",
      "@quorate/keyed",
      "@quorate/machine",
      "@quorate/log",
      "@quorate/client",
    ],
    libraries: { ws: "node/" },
    nodePlaces: ["node/"],
  },
  etcd: {
    folder: "packages/etcd",
    arrows: [
      "@quorate/base",
      "@quorate/client",
      "@quorate/kv",
      "@quorate/log",
      "@quorate/machine",
      "@quorate/net",
      "@quorate/net/node",
    ],
    libraries: { protobufjs: "node/" },
    nodePlaces: ["node/"],
  },
  sim: {
    folder: "sim",
    arrows: [
      "@quorate/etcd",
      "@quorate/app",
      "@quorate/base",
      "@quorate/base/table",
      "@quorate/paxos",
      "@quorate/ranges",
      "@quorate/keyed",
      "@quorate/machine",
      "@quorate/client",
      "@quorate/log",
      "@quorate/kv",
      "@quorate/lock",
      "@quorate/catalog",
      "@quorate/placement",
      "@quorate/cluster",
      "@quorate/check",
      "@quorate/net",
      "@quorate/net/codec",
      "@quorate/sdk",
      "@quorate/server/portable",
      "@quorate/server/find-esbuild",
    ],
    libraries: {
      acorn: "simulate/",
      "fast-check": "",
      "pure-rand": "world/generate-value.ts",
      esbuild: "campaign/mutants/",
      "oxc-parser": "campaign/mutants/",
    },
    nodePlaces: ["search/", "simulate/", "campaign/"],
  },
  io: {
    folder: "packages/io",
    arrows: ["@quorate/base"],
    libraries: {
      "@exodus/bytes": "text-input.ts",
      "csv-parse": "csv.ts",
      "csv-stringify": "csv.ts",
      "jsonc-parser": "json/",
      valibot: "json/",
    },
    nodePlaces: [""],
  },
  sdk: {
    folder: "packages/sdk",
    arrows: [
      "@quorate/actor",
      "@quorate/app",
      "@quorate/base",
      "@quorate/client",
      "@quorate/keyed",
      "@quorate/kv",
      "@quorate/lock",
      "@quorate/machine",
      "@quorate/net",
      "@quorate/ranges",
    ],
    ...pure,
    libraries: { "@noble/hashes": "hash-text.ts", croner: "recipes/" },
  },
  cluster: {
    folder: "packages/cluster",
    arrows: [
      "@quorate/etcd",
      "@quorate/app",
      "@quorate/base",
      "@quorate/catalog",
      "@quorate/client",
      "@quorate/keyed",
      "@quorate/kv",
      "@quorate/lock",
      "@quorate/log",
      "@quorate/machine",
      "@quorate/net",
      "@quorate/paxos",
      "@quorate/placement",
      "@quorate/ranges",
      "@quorate/sdk",
    ],
    ...pure,
  },
  server: {
    folder: "packages/server",
    arrows: [
      "@quorate/app",
      "@quorate/base",
      "@quorate/catalog",
      "@quorate/client",
      "@quorate/cluster",
      "@quorate/etcd",
      "@quorate/etcd/node",
      "@quorate/io",
      "@quorate/io/json",
      "@quorate/io/tagged-json",
      "@quorate/keyed",
      "@quorate/kv",
      "@quorate/lock",
      "@quorate/log",
      "@quorate/log/node",
      "@quorate/log/node/clock",
      "@quorate/machine",
      "@quorate/net",
      "@quorate/net/node",
      "@quorate/net/node/dial",
      "@quorate/paxos",
      "@quorate/placement",
      "@quorate/ranges",
      "@quorate/sdk",
    ],
    libraries: { pino: "observe/", esbuild: "app/", acorn: "app/note-variables.ts" },
    nodePlaces: [""],
  },
  cli: {
    folder: "packages/cli",
    arrows: [
      "@quorate/app",
      "@quorate/base",
      "@quorate/base/table",
      "@quorate/catalog",
      "@quorate/check",
      "@quorate/client",
      "@quorate/cluster",
      "@quorate/etcd",
      "@quorate/etcd/node",
      "@quorate/io",
      "@quorate/io/csv",
      "@quorate/io/json",
      "@quorate/keyed",
      "@quorate/kv",
      "@quorate/lock",
      "@quorate/log",
      "@quorate/log/node",
      "@quorate/machine",
      "@quorate/net/node",
      "@quorate/paxos",
      "@quorate/placement",
      "@quorate/ranges",
      "@quorate/sdk",
      "@quorate/server",
      "@quorate/server/connect",
      "@quorate/server/guard-sources",
      "@quorate/server/package-file",
      "@quorate/server/tokens-file",
      "@quorate/sim/job-protocol",
    ],
    libraries: {
      commander: "",
      luxon: "applications/table/timestamps.ts",
      "@peculiar/x509": "security/make-certificates.ts",
      // No file imports these two. They are peers of `@peculiar/x509`, which some package managers do not install.
      "@peculiar/asn1-schema": "security/make-certificates.ts",
      asn1js: "security/make-certificates.ts",
      "reflect-metadata": "security/make-certificates.ts",
    },
    nodePlaces: [""],
    userFiles: "shared/load-machines.ts",
  },
  sqlite: {
    folder: "packages/sqlite",
    arrows: [
      "@quorate/base",
      "@quorate/client",
      "@quorate/log/node",
      "@quorate/machine",
      "@quorate/sdk",
      "@quorate/server/connect",
    ],
    libraries: {},
    nodePlaces: [""],
  },
  quorate: {
    folder: "packages/quorate",
    arrows: [
      "@quorate/base",
      "@quorate/cli/parent-channel",
      "@quorate/client",
      "@quorate/keyed",
      "@quorate/log",
      "@quorate/log/node",
      "@quorate/machine",
      "@quorate/net",
      "@quorate/ranges",
      "@quorate/sdk",
      "@quorate/sdk/client-exports",
      "@quorate/sdk/lite-exports",
      "@quorate/server",
      "@quorate/server/connect",
      "@quorate/server/guard-sources",
      "@quorate/server/package-file",
    ],
    libraries: {},
    nodePlaces: [""],
  },
};

/** Lets each folder import those before it. */
function layers(...folders: readonly string[]): Record<string, readonly string[]> {
  return Object.fromEntries(folders.map((folder, index) => [folder, folders.slice(0, index)]));
}

/** Lets each folder of `arrows` import those of `base` too. */
function above(base: readonly string[], arrows: Record<string, readonly string[]>): Record<string, readonly string[]> {
  return Object.fromEntries(Object.entries(arrows).map(([folder, lower]) => [folder, [...base, ...lower]]));
}

const SHARED_SIM_LAYERS = ["world/facts", "world/state", "world", "faults", "search"];
const SIMULATE_LAYERS = [
  "files",
  "platform",
  "modules",
  "story",
  "faults",
  "tcp",
  "databases",
  "clients",
  "processes",
  "run",
  "search",
  "job",
].map((folder) => `simulate/${folder}`);
const CAMPAIGN_LAYERS = [
  "facts",
  "ghost",
  "invariants",
  "model",
  "clients",
  "faults",
  "scenarios",
  "run",
  "shrink",
  "report",
].map((folder) => `campaign/${folder}`);
const CLIENT_LAYERS = ["retry", "connections", "routing", "requests", "sessions", "watches", "groups"];

/**
 * The folders of the same package that each folder may import. Files at the top of `src` belong to
 * the folder `""`. A subfolder that is not listed belongs to its parent.
 */
const folderArrows: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  machine: above([""], layers("rows", "contract", "session", "stops", "step", "date", "state", "reducer", "compose")),
  keyed: layers("transactions", "effects", "rooms"),
  cluster: layers(
    "runtime",
    "health",
    "groups",
    "stops",
    "standby",
    "dates",
    "deploys",
    "effects",
    "transactions",
    "ranges",
    "admin",
    "",
  ),
  // The top has both what all folders share, such as the limits, and the client that is made of them.
  client: { ...above([""], layers(...CLIENT_LAYERS)), "": CLIENT_LAYERS },
  log: {
    "": [],
    disk: [""],
    transport: [""],
    wal: ["", "disk", "transport"],
    ...above(
      ["", "disk", "transport", "wal"],
      layers(
        ...["format", "store", "transfer"],
        ...["replica/context", "replica/engine", "replica/apply", "replica/requests", "replica/checkpoints"],
        ...["replica/audit", "replica/stops", "replica/repair", "replica", "host/upkeep", "host", "inspect"],
      ),
    ),
    node: ["", "disk", "transport"],
    suite: ["", "disk", "transport"],
  },
  // The top has both the driver and the types, which all folders share, and the public methods.
  sqlite: {
    "": ["commands", "file", "transactions", "migrations"],
    ...above([""], { commands: ["versions", "old-logs"], versions: ["commands"], "old-logs": ["commands"] }),
    ...above(["", "commands", "versions", "old-logs"], layers("file", "transactions", "migrations", "adapters")),
  },
  // Two programs stand on the shared layers, and never import each other. The top of `simulate` has its options.
  sim: {
    ...layers(...SHARED_SIM_LAYERS),
    ...above(SHARED_SIM_LAYERS, { ...above(["simulate"], layers(...SIMULATE_LAYERS)), simulate: SIMULATE_LAYERS }),
    ...above(SHARED_SIM_LAYERS, layers(...CAMPAIGN_LAYERS, "campaign", "campaign/mutants")),
  },
};

/**
 * Folders that other packages import directly, through an entry point of their own. Their files
 * must not import any other file of the package.
 */
const islands: Readonly<Record<string, readonly string[]>> = { net: ["codec"] };

/** Which modules the folders in `islands` must not import, even if their package may. */
const islandBans: Readonly<Record<string, (specifier: string) => boolean>> = {
  "net/codec": (specifier) => specifier === "ws" || isNode(specifier),
};

/** The files that choose between today's code and an `old-logs/` folder, which replays the entries of earlier releases. */
const OLD_LOG_CHOOSERS: Readonly<Record<string, readonly string[]>> = {
  machine: [
    "compose/compose.ts",
    "compose/composite-image.ts",
    "rooms/keyed/keyed.ts",
    "reducer/timed-states.ts",
    "internal.ts",
    "reducer/from-reducer.ts",
    "reducer/room.ts",
    "reducer/timed-reducer.ts",
  ],
  app: ["machines/app-machine.ts"],
  sqlite: ["commands/executor.ts", "file/file.ts"],
};

function isNode(specifier: string): boolean {
  return specifier.startsWith("node:") || builtinModules.includes(specifier);
}

function isWithin(file: string, place: string): boolean {
  return place === "" || file === place || (place.endsWith("/") && file.startsWith(place));
}

function topFolder(file: string): string {
  const slash = file.indexOf("/");
  return slash < 0 ? "" : file.slice(0, slash);
}

/** The other folders of `sdk` have no order, and get -1. */
function storeLayerOf(file: string): number {
  return [
    "logs",
    "stores/shared",
    "stores/local",
    "stores/snapshots",
    "stores/versions",
    "stores/doubts",
    "stores",
  ].indexOf(posix.dirname(file));
}

function layerOf(roomName: string, file: string): string {
  const subfolder = file.split("/").slice(0, 2).join("/");
  return subfolder in (folderArrows[roomName] ?? {}) ? subfolder : topFolder(file);
}

/**
 * Returns every module that `source` imports: import, export from, import(), import types and
 * `import x = require()`. An import() of a computed name gives `null`.
 */
export function importsOf(file: string, source: string): (string | null)[] {
  const parsed = parseSync(file, source);
  const fault = parsed.errors[0];
  if (fault !== undefined) throw new Error(`${file} does not parse: ${fault.message}`);
  const found: (string | null)[] = [];
  new Visitor({
    ImportDeclaration: (node) => void found.push(node.source.value),
    ExportAllDeclaration: (node) => void found.push(node.source.value),
    ExportNamedDeclaration: (node) => {
      if (node.source !== null) found.push(node.source.value);
    },
    ImportExpression: (node) => {
      const literal = node.source.type === "Literal" && typeof node.source.value === "string";
      found.push(literal ? String((node.source as { value: unknown }).value) : null);
    },
    TSImportType: (node) => void found.push(node.source.value),
    TSExternalModuleReference: (node) => void found.push(node.expression.value),
  }).visit(parsed.program);
  return found;
}

/**
 * Returns why `file` (relative to the `src` of `roomName`) must not import `specifier`, or null if
 * it may.
 */
export function refusal(roomName: string, file: string, specifier: string | null): string | null {
  const room = rooms[roomName];
  if (room === undefined) return `${roomName} is no row of the import table`;
  if (specifier === null) return file === room.userFiles ? null : "imports something computed, which cannot be checked";
  const folder = topFolder(file);
  if ((islands[roomName] ?? []).includes(folder) && islandBans[`${roomName}/${folder}`]?.(specifier) === true) {
    return `${folder}/ is imported without the rest of ${roomName}, so ${specifier} has no place in it`;
  }
  if (specifier.startsWith(".")) return refusalInside(roomName, file, specifier);
  if (isNode(specifier)) {
    if (!specifier.startsWith("node:")) return `${specifier} is written without node:`;
    return room.nodePlaces.some((place) => isWithin(file, place)) ? null : `${specifier} is imported in a pure place`;
  }
  if (specifier === "quorate" || specifier.startsWith("@quorate/")) {
    return room.arrows.includes(specifier) ? null : `the table has no arrow ${roomName} → ${specifier}`;
  }
  const library = specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
  const place = room.libraries[library];
  if (place === undefined) return `${specifier} is no library of ${roomName}`;
  return isWithin(file, place) ? null : `${specifier} may only be touched in ${place}`;
}

function refusalInside(roomName: string, file: string, specifier: string): string | null {
  if (!specifier.endsWith(".ts")) return `${specifier} is written without .ts`;
  const target = posix.normalize(posix.join(posix.dirname(file), specifier));
  if (target.startsWith("..")) return `${specifier} leaves the package`;
  const isReplayCode = (path: string): boolean => roomName !== "sim" && path.includes("old-logs/");
  if (isReplayCode(target) && !isReplayCode(file) && !OLD_LOG_CHOOSERS[roomName]?.includes(file))
    return `${target} is for old entries, and ${file} does not choose by the version`;
  const from = layerOf(roomName, file);
  const to = layerOf(roomName, target);
  if (roomName === "sim" && file === "index.ts" && target.startsWith("campaign/")) return "the campaign is not shipped";
  const isEntry = ["index.ts", "internal.ts"].includes(file);
  if (from === to || isEntry) {
    return isEntry && roomName === "log" && to === "node" ? "only its own entry leads to node/" : null;
  }
  if ((islands[roomName] ?? []).includes(from)) return `${from}/ stands alone, and ${target} lies outside it`;
  if (roomName === "sdk" && storeLayerOf(file) >= 0 && storeLayerOf(target) > storeLayerOf(file))
    return `${target} lies in a layer above ${file}`;
  const arrows = folderArrows[roomName];
  if (arrows === undefined) return null;
  if (target === "index.ts") return "the face of a package is not imported from inside it";
  const allowed = arrows[from];
  if (allowed === undefined) return `${from}/ is no folder of the order inside ${roomName}`;
  return allowed.includes(to)
    ? null
    : `inside ${roomName}, ${from === "" ? file : `${from}/`} may not import ${target}`;
}
