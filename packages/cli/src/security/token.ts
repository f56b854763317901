import { QuorateError } from "@quorate/base";
import { type Command, InvalidArgumentError, Option } from "commander";
import { KEYSPACE_NAME_LENGTH_MAX, LOG_KEYSPACES } from "@quorate/kv";
import { ACTOR_NAME_RULE, addScope, announcementKey, APP_NAME, serviceOf, SHARED_SCOPE } from "@quorate/sdk";
import { allowsRequests, completeKeyspaceGrant, type Grants, hashOf, newToken, parseRoomGrant } from "@quorate/server";
import { changeTokens, readTokens } from "@quorate/server/tokens-file";
import type { AppGrants } from "./app-grants.ts";
import { appNameOf, chooseScope, withScope, withTraces } from "./app-scopes.ts";
import { parsePath } from "../shared/options.ts";
import { print, printJson, printTable } from "../shared/output.ts";

const PREFIX_RIGHTS = ["read", "write", "read-keyspace", "write-keyspace", "lock"] as const;
type PrefixRight = (typeof PREFIX_RIGHTS)[number];

interface FileOptions {
  readonly tokens: string;
  readonly json: boolean;
}

interface AddOptions extends FileOptions {
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly readKeyspace: readonly string[];
  readonly writeKeyspace: readonly string[];
  /** These two hold prefixes of keyspaces. */
  readonly readLog: readonly string[];
  readonly writeLog: readonly string[];
  readonly readRoom: readonly string[];
  readonly writeRoom: readonly string[];
  readonly lock: readonly string[];
  readonly machine: readonly string[];
  readonly actor: readonly string[];
  readonly all: readonly PrefixRight[];
  readonly metrics: boolean;
  readonly admin: boolean;
  readonly deploy: boolean;
  readonly app?: string;
  readonly appName?: string;
  readonly appScope?: "own" | "shared";
}

interface ExtendOptions extends FileOptions {
  readonly app: string;
}

const ADD_HELP = `
Prints the token only this time, because the file contains only its hash. You can use each option several
times. --read "" and --write "" stand for all keys, so check a variable before you pass it: --write "\${PREFIX:?}".
Copy the file to every node that was started with --tokens. The nodes apply a changed file within a second.`;

const EXTEND_HELP = `
Prints the rights that it adds, and removes none. Copy the file to every node that was started with --tokens.`;

/** Adds the command `quorate token`, which changes the file with the tokens of clients. */
export function addToken(program: Command): void {
  const group = program.command("token");
  withFile(group.command("add <name>"))
    .description("make a token and print it")
    .option("--read <prefix>", "allow reading the keys with this prefix", collect, [])
    .option("--write <prefix>", "allow reading and writing the keys with this prefix", collect, [])
    .option(
      "--read-keyspace <prefix>",
      "allow reading keyspaces, by NAME, NAME/TENANT or NAME/TENANT/PREFIX",
      collectKeyspaces,
      [],
    )
    .option(
      "--write-keyspace <prefix>",
      "allow reading and writing keyspaces, named in the same way",
      collectKeyspaces,
      [],
    )
    .option("--read-log <name>", "allow reading and following this log, and loading its snapshots", collectLogs, [])
    .option("--write-log <name>", "allow reading, appending to, trimming and replicating this log", collectLogs, [])
    .option("--read-room <machine/prefix>", "allow reading the rooms with this prefix", collectRooms, [])
    .option("--write-room <machine/prefix>", "allow reading and calling the rooms with this prefix", collectRooms, [])
    .option("--lock <prefix>", "allow taking the locks with this prefix", collect, [])
    .option("--all <right>", `give a right for all names: ${PREFIX_RIGHTS.join(", ")}`, collectRights, [])
    .option("--machine <name>", "allow using this state machine of your own", collect, [])
    .option("--actor <name>", "allow calling the actors of this kind", collectActors, [])
    .option("--metrics", "allow reading the metrics of the nodes (/metrics)", false)
    .option("--app <file>", "allow using the rooms, tables and queues of this application, and schedules", parsePath)
    .option(
      "--app-name <name>",
      "with --app: tokens with the same name have the same idempotency keys and schedules",
      parseAppName,
    )
    .addOption(
      new Option(
        "--app-scope <scope>",
        "with --app: shared uses the idempotency keys and schedules of other tokens",
      ).choices(["own", "shared"]),
    )
    .option("--admin", "allow everything but a deploy", false)
    .option("--deploy", "allow quorate deploy, and so running any code on the nodes", false)
    .addHelpText("after", ADD_HELP)
    .action((name: string, options: AddOptions) => add(name, withAllNames(options)));
  withFile(group.command("extend <name>"))
    .description("let a token also use what a release adds to an application; its clients keep the token")
    .requiredOption("--app <file>", "the application", parsePath)
    .addHelpText("after", EXTEND_HELP)
    .action((name: string, options: ExtendOptions) => extend(name, options));
  withFile(group.command("list"))
    .description("show the tokens and what they allow")
    .action((options: FileOptions) => list(options));
  withFile(group.command("remove <name>"))
    .description("remove a token; nodes refuse it within a second after their file has changed")
    .action((name: string, options: FileOptions) => remove(name, options));
}

function withFile(command: Command): Command {
  return command
    .addOption(
      new Option("--tokens <file>", "the tokens file")
        .argParser(parsePath)
        .env("QUORATE_TOKENS")
        .default("tokens.json"),
    )
    .option("--json", "print JSON", false);
}

function collect(value: string, earlierValues: readonly string[]): readonly string[] {
  return [...earlierValues, value];
}

function collectRights(value: string, earlierValues: readonly string[]): readonly string[] {
  if (PREFIX_RIGHTS.some((right) => right === value)) return collect(value, earlierValues);
  throw new InvalidArgumentError(`not one of ${PREFIX_RIGHTS.join(", ")}`);
}

/** In the tokens file, the empty prefix stands for all names. */
function withAllNames(options: AddOptions): AddOptions {
  const allIf = (right: PrefixRight, prefixes: readonly string[]): readonly string[] =>
    options.all.includes(right) ? [""] : prefixes;
  return {
    ...options,
    read: allIf("read", options.read),
    write: allIf("write", options.write),
    readKeyspace: allIf("read-keyspace", options.readKeyspace),
    writeKeyspace: allIf("write-keyspace", options.writeKeyspace),
    lock: allIf("lock", options.lock),
  };
}

function collectRooms(value: string, earlierValues: readonly string[]): readonly string[] {
  if (parseRoomGrant(value) === null)
    throw new InvalidArgumentError("not MACHINE/PREFIX. For all rooms, write MACHINE/");
  return collect(value, earlierValues);
}

function collectKeyspaces(value: string, earlierValues: readonly string[]): readonly string[] {
  return collect(completeKeyspaceGrant(value), earlierValues);
}

function collectActors(name: string, earlierValues: readonly string[]): readonly string[] {
  const expected = ACTOR_NAME_RULE(name);
  if (expected !== "") throw new InvalidArgumentError(`not the name of an actor, which is ${expected}`);
  return collect(name, earlierValues);
}

function collectLogs(name: string, earlierValues: readonly string[]): readonly string[] {
  const lengthMax = KEYSPACE_NAME_LENGTH_MAX - LOG_KEYSPACES.length;
  if (name === "" || name.length > lengthMax || name.includes("/"))
    throw new InvalidArgumentError(`not the name of a log, which has 1 to ${lengthMax} characters and no slash`);
  return collect(`${LOG_KEYSPACES}${name}/`, earlierValues);
}

function parseAppName(value: string): string {
  if (APP_NAME.test(value)) return value;
  throw new InvalidArgumentError("not 1 to 48 letters, digits, - and _");
}

async function add(name: string, options: AddOptions): Promise<void> {
  const { tokens: file, json, read, readRoom, machine, metrics, admin, deploy, app } = options;
  const { appName, appScope } = options;
  if (app === undefined && (appName ?? appScope) !== undefined)
    throw tokensError("--app-name and --app-scope need --app");
  const ofApp = app === undefined ? undefined : await (await import("./app-grants.ts")).grantsOfApp(app);
  const withApp = (kind: keyof AppGrants): readonly string[] => [...options[kind], ...(ofApp?.[kind] ?? [])];
  const readKeyspace = [...options.readKeyspace, ...options.readLog];
  const [write, writeKeyspace, writeRoom, lock] = [
    withApp("write"),
    [...withApp("writeKeyspace"), ...options.writeLog],
    withApp("writeRoom"),
    withApp("lock"),
  ];
  const services = options.actor.map(serviceOf);
  const grants: Grants = {
    read: [...read, ...services.map((service) => announcementKey(service, ""))],
    write,
    lock,
    machines: [...machine, ...services],
    metrics,
    admin,
    ...(readKeyspace.length === 0 ? {} : { readKeyspace }),
    ...(writeKeyspace.length === 0 ? {} : { writeKeyspace }),
    ...(readRoom.length === 0 ? {} : { readRoom }),
    ...(writeRoom.length === 0 ? {} : { writeRoom }),
    ...(deploy ? { deploy } : {}),
  };
  if (!metrics && !allowsRequests(grants)) {
    throw tokensError(
      `token "${name}" would allow nothing: add --read, --write, --read-keyspace, --write-keyspace, --read-log, --write-log, --read-room, --write-room, --lock, --all, --machine, --actor, --app, --metrics, --admin or --deploy`,
    );
  }
  let token = "";
  await changeTokens(file, ({ tokens, removed }) => {
    if (tokens.some((each) => each.name === name))
      throw tokensError(`${file} has a token "${name}" already: remove it first, or choose another name`);
    const usual = chooseScope({ name, ...grants }, { tokens, removed });
    // Clusters store the keys of tokens with --admin in the shared scope, so a new such token must find them there.
    const isShared = appScope === undefined ? usual.isShared || admin : appScope === "shared";
    const scope = { name: appName ?? usual.name, isShared };
    token = app === undefined ? newToken() : addScope(newToken(), scope);
    const added = { name, sha256: hashOf(token), ...(app === undefined ? grants : withScope(grants, scope)) };
    return withTraces([...tokens, added], removed);
  });
  if (json) printJson({ name, token });
  else print(token);
}

async function extend(name: string, { tokens: file, json, app }: ExtendOptions): Promise<void> {
  const { grantsOfApp, missingGrants } = await import("./app-grants.ts");
  const wanted = await grantsOfApp(app);
  let added: Partial<AppGrants> = {};
  await changeTokens(file, ({ tokens, removed }) => {
    const token = tokens.find((each) => each.name === name);
    if (token === undefined) throw tokensError(`${file} has no token "${name}"`);
    // The text of a token fixes its scope.
    added = missingGrants(token, appNameOf(token) === "" ? withScope(wanted, SHARED_SCOPE) : wanted);
    const extended = { ...token };
    for (const kind of Object.keys(added) as (keyof AppGrants)[])
      extended[kind] = [...(token[kind] ?? []), ...added[kind]!];
    return { tokens: tokens.with(tokens.indexOf(token), extended), removed };
  });
  if (json) printJson({ name, added });
  else if (Object.keys(added).length === 0) print(`${name} allows all of ${app} already`);
  else print(`${name} now also allows: ${describeGrants(added)}`);
}

function list({ tokens: file, json }: FileOptions): void {
  const tokens = readTokens(file);
  if (json) return printJson(tokens.map((token) => ({ ...token, sha256: undefined })));
  if (tokens.length === 0) return print(`${file} has no token`);
  printTable(
    ["name", "allows"],
    tokens.map((token) => [token.name, describeGrants(token)]),
  );
}

async function remove(name: string, { tokens: file, json }: FileOptions): Promise<void> {
  await changeTokens(file, ({ tokens, removed }) => {
    const token = tokens.find((each) => each.name === name);
    if (token === undefined) throw tokensError(`${file} has no token "${name}"`);
    return withTraces(tokens.toSpliced(tokens.indexOf(token), 1), [...removed, token]);
  });
  if (json) printJson({ removed: name });
  else print(`removed ${name}`);
}

function describeGrants(token: Partial<Grants>): string {
  const { read, write, readKeyspace, writeKeyspace, lock, machines, metrics = false, admin = false } = token;
  const deploy = token.deploy === true ? ["deploy"] : [];
  if (admin) return ["everything", ...deploy].join(", ");
  const words = Object.entries({
    read,
    write,
    "read-keyspace": readKeyspace,
    "write-keyspace": writeKeyspace,
    "read-room": token.readRoom ?? [],
    "write-room": token.writeRoom ?? [],
    lock,
    machine: machines,
  }).flatMap(([permission, names = []]) => names.map((name) => `${permission} ${JSON.stringify(name)}`));
  return [...words, ...(metrics ? ["metrics"] : []), ...deploy].join(", ");
}

function tokensError(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", `the tokens were not changed: ${why}`, { outcome: "not-applied" });
}
