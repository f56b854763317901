/** Decides what the pages in `docs/reference/api` describe. */

export interface Topic {
  /** The name of the page, without `.md`. */
  readonly page: string;
  readonly title: string;
  readonly entryPoint: string;
  /** The guide to the topic, relative to `docs`. */
  readonly guide: string;
  /**
   * The exports with which the page begins. The exported types that they mention follow by themselves. A function with an
   * `@example` that no topic names goes to the first topic of its entry point.
   */
  readonly names: readonly string[];
}

const MAIN_TOPICS: readonly Omit<Topic, "entryPoint">[] = [
  {
    page: "connection",
    title: "The connection",
    guide: "guide/client.md",
    names: ["connect", "Quorate", "ConnectOptions", "CallOptions", "ReadOptions", "QuorateError", "AsyncClosable"],
  },
  {
    page: "keys",
    title: "Keys",
    guide: "guide/keys.md",
    names: ["Kv", "KvEntry", "TransactionBuilder", "compare", "operation", "OperationResult", "KvError"],
  },
  {
    page: "locks",
    title: "Locks",
    guide: "guide/locks.md",
    names: ["LockClient", "AcquireOptions", "HeldLock", "Fence"],
  },
  {
    page: "logs",
    title: "Logs and stores",
    guide: "guide/logs.md",
    names: ["ReplicatedLog", "StoreReplica", "ReplicatedStore", "ReplicateOptions", "SeedOptions"],
  },
  {
    page: "machines",
    title: "State machines",
    guide: "guide/your-own-machine.md",
    names: [
      "fromReducer",
      "ReducerFunctions",
      "MachineClient",
      "At",
      "Room",
      "refuse",
      "failReplica",
      "MachineClientOf",
    ],
  },
  {
    page: "keyed-machines",
    title: "Keyed machines",
    guide: "low-level/keyed.md",
    names: ["keyed", "KeyedClient", "KeyClient", "watchQuery", "KeyedClientOf"],
  },
  { page: "persistent-map", title: "PersistentMap", guide: "guide/large-states.md", names: ["PersistentMap"] },
  {
    page: "node",
    title: "The node",
    guide: "guide/embedding.md",
    names: ["createNode", "NodeOptions", "EmbeddedNode", "onLeader", "freePorts"],
  },
  { page: "test-cluster", title: "Test clusters", guide: "guide/client.md", names: ["startTestCluster"] },
  {
    page: "backups",
    title: "Backups",
    guide: "operating/backups.md",
    names: ["saveSnapshot", "restoreSnapshot", "saveFolders"],
  },
  {
    page: "recipes",
    title: "Recipes",
    guide: "guide/choose.md",
    names: [
      "whileLeader",
      "election",
      "rateLimiter",
      "liveConfig",
      "announce",
      "discover",
      "oncePer",
      "jobQueue",
      "ScheduleOptions",
    ],
  },
  {
    page: "applications",
    title: "Rooms and queues",
    guide: "guide/applications.md",
    names: ["room", "RoomContext", "Rooms", "RoomHandle", "queue", "Queue", "typed", "cached"],
  },
  { page: "keyspaces", title: "Keyspaces", guide: "guide/keyspaces.md", names: ["Keyspace", "Tenants"] },
  {
    page: "transactions",
    title: "Transactions",
    guide: "guide/transactions.md",
    names: ["Transaction", "TransactOptions", "Atomic"],
  },
  {
    page: "tables",
    title: "Tables",
    guide: "guide/tables.md",
    names: ["table", "Table", "TableHandle", "range", "MISSING"],
  },
  {
    page: "actors",
    title: "Actors",
    guide: "guide/actors.md",
    names: ["actor", "serveActors", "ActorClient", "ActorClientOptions"],
  },
  { page: "registers", title: "Registers", guide: "guide/registers.md", names: ["registers", "ringRegisters"] },
];

export const TOPICS: readonly Topic[] = [
  ...MAIN_TOPICS.map((topic) => ({ ...topic, entryPoint: "quorate" })),
  {
    page: "sqlite",
    title: "SQLite",
    entryPoint: "quorate/sqlite",
    guide: "guide/sqlite.md",
    names: ["replicateSqlite", "SqliteDatabase"],
  },
  {
    page: "sim",
    title: "The simulator",
    entryPoint: "quorate/sim",
    guide: "guide/simulate.md",
    names: [
      "simulate",
      "findFailure",
      "SimulationOptions",
      "ProcessOptions",
      "ClientTools",
      "LoadTools",
      "SimulationError",
    ],
  },
  {
    page: "suite",
    title: "Conformance tests",
    entryPoint: "quorate/machine/suite",
    guide: "guide/testing-your-machine.md",
    names: ["machineSuite", "storeSuite"],
  },
  {
    page: "check",
    title: "History checkers",
    entryPoint: "quorate/check",
    guide: "low-level/checking-transactions.md",
    names: [
      "check",
      "HistoryRecorder",
      "readHistory",
      "kv",
      "register",
      "casRegister",
      "mutex",
      "checkListAppend",
      "readTransactions",
    ],
  },
  { page: "lite", title: "The small client", entryPoint: "quorate/lite", guide: "guide/client.md", names: ["connect"] },
];

/** The expression by which the guides reach a handle. The headings of its methods begin with it, not with the type. */
export const RECEIVERS: Readonly<Record<string, string>> = {
  Quorate: "q",
  Kv: "q.kv",
  LockClient: "q.lock",
  HeldLock: "held",
  ReplicatedLog: "log",
  StoreReplica: "replica",
  MachineClient: "machine",
  EmbeddedNode: "node",
  ClusterMembers: "node.members",
  TestCluster: "cluster",
  SqliteDatabase: "db",
};

/** Low-level and opaque types that the main ones mention. They get no section, nor do the types that only they mention. */
export const LEFT_OUT: ReadonlySet<string> = new Set([
  "Client",
  "Append",
  "CompareAndSet",
  "ComparedNumber",
  "CompareKey",
  "Delete",
  "Expected",
  "Increment",
  "KeyRange",
  "KeyTuple",
  "Put",
  "RangeRead",
  "KvTransaction",
  "Replica",
  "NodeLimits",
  "NodeEvent",
  "StateMachine",
  "ReplicaReport",
  "SessionLease",
  "Caller",
  "Shape",
  "MachineDefinition",
  "ReducerMachineDefinition",
  "KeyedMachineDefinition",
  "RoomDefinition",
  "QueueDefinition",
  "TableDefinition",
  "ActorDefinition",
  "RunConfig",
  "Repro",
  "Trace",
]);
