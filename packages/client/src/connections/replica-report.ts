/** Status of a replica. Besides the fields below it contains counters, by name. */
export interface ReplicaReport {
  readonly node: number;
  /** Process id. */
  readonly pid: number;
  readonly cluster: string;
  /** The data centre of the node; missing if it is not set. */
  readonly site?: string;
  /** The release that the node runs, such as `0.9.0`. */
  readonly version?: string;
  /** The version of Node.js that runs the node, such as `24.1.0`. */
  readonly nodeJs?: string;
  /**
   * `forming`: the node waits for the other nodes of a new cluster. `formed`: its cluster is
   * complete.
   */
  readonly state: "starting" | "forming" | "formed" | "failed" | "closed";
  /** Size of the log in bytes, without the disk space that is reserved for later writes. */
  readonly logBytes: number;
  /** Size of the log in bytes, with the reserved disk space. */
  readonly logDiskBytes: number;
  /** Size of the newest snapshots of all groups. A node that is starting lacks this field and the next six. */
  readonly dataBytes?: number;
  /** An estimate of the memory that rooms and keyspaces take, without those that must stay in memory. */
  readonly cacheBytes?: number;
  /** Number of groups of which some rooms or keys are only on disk. */
  readonly coldGroups?: number;
  /** The reads of such data since the process started, and the time that they took in all. */
  readonly coldReads?: number;
  readonly coldReadMs?: number;
  /** The further reads that blocked the process. */
  readonly unforeseenReads?: number;
  /** Bytes that checkpoints have written since the process started. */
  readonly checkpointBytes?: number;
  /** 1 while writes wait for disk space; else 0. */
  readonly diskFull: number;
  /** How much of the usable space the data takes. At 100, the node refuses more. Absent if the capacity is unknown. */
  readonly diskUsedPercent?: number;
  /** Absent if the node has no budget. */
  readonly diskBudgetBytes?: number;
  /**
   * While the disk is full: what ends that.
   *
   * - `wait`: `diskWaitsFor` is about to free enough.
   * - `delete`: delete `diskBytesToDelete` of data.
   * - `add-space`: add `diskBytesToAdd` of free space.
   * - `raise-budget`: restart the node with `diskBudgetBytesNeeded`, and add `diskBytesToAdd` of free space, which may be 0.
   */
  readonly diskRemedy?: "wait" | "delete" | "add-space" | "raise-budget";
  /** With the remedy `wait`: for what, such as "a checkpoint of group 2". */
  readonly diskWaitsFor?: string;
  /** While the disk is full: the free space to add, so that writes resume without deletes. */
  readonly diskBytesToAdd?: number;
  /** While the disk is full: the budget with which writes resume without deletes. Absent if the present one suffices. */
  readonly diskBudgetBytesNeeded?: number;
  /** While the disk is full: the data to delete; 0 if checkpoints are about to free enough. Absent if deletes may not help. */
  readonly diskBytesToDelete?: number;
  /** 1 if the disk is so full that the node stores no new entries, and so does not count towards a majority; otherwise absent. */
  readonly diskExhausted?: number;
  /** 1 if the disk has work, and has completed no write for 5 s; otherwise absent. */
  readonly diskStalled?: number;
  /** Why the node leaves leading to its peers; absent if it does not. */
  readonly avoidsLeading?: string;
  /** `low`: the node uses 60 % of `memoryBytesMax`. `full`: 75 %, so writes that need memory are refused unless the others are a quorum. */
  readonly memory?: "ok" | "low" | "full";
  /** While the memory is full: the number of groups in which the node takes no entries, and so falls behind. */
  readonly groupsPausedForMemory?: number;
  /** The use of the memory limit that the node is closest to, and that limit. */
  readonly memoryBytes?: number;
  readonly memoryBytesMax?: number;
  /** Number of keys of keyed machines whose state is too large to read as a whole. */
  readonly oversizedKeys?: number;
  /** The URL at which the node serves etcd's API, the connections there, and why calls fail; absent without `--etcd`. */
  readonly etcd?: string;
  readonly etcdClients?: number;
  readonly etcdProblem?: string;
  /** The longest that a command has waited for its turn in the last seconds, in the groups that this node leads. */
  readonly queueMs?: number;
  /** Who has had most of the turns in that group, such as `session 7 at 10.0.0.5 93 %`. Missing without a backlog. */
  readonly busiestClients?: string;
  /** The same two figures for the requests and connections at etcd's port of this node. */
  readonly etcdQueueMs?: number;
  readonly busiestEtcdClients?: string;
  /** The same two figures for reads or watches, whichever wait longer. Missing without a backlog. */
  readonly readQueueMs?: number;
  readonly busiestReaders?: string;
  /** One line for each queue in which requests wait long. Missing if there is none. */
  readonly overload?: string;
  /** One line for each state machine and kind of work that has lately held the event loop for long. Missing if there is none. */
  readonly slowMachines?: string;
  /** The number of reducers and rooms whose timer has failed and is off, in the groups that this node leads. Missing if there is none. */
  readonly stoppedTimers?: number;
  /** One line for each machine with such timers. */
  readonly timerProblems?: string;
  /** The machines that are stopped in the groups of this node, because their replicas differ, one line for each. Missing if there is none. */
  readonly stoppedMachines?: string;
  /** One line for each such stop in the groups that this node leads, and one if its own replicas differ from their peers. */
  readonly stopProblems?: string;
  /** The nodes that this node waits for while the cluster is being formed, separated by spaces. */
  readonly missing: string;
  /** Number of unreadable places that this process has found in the data folder, including repaired ones. */
  readonly damagedPlaces: number;
  /** Description of the first damaged place; empty if there is none. */
  readonly damage: string;
  /** Groups whose snapshot this node is fetching from a peer, separated by spaces. */
  readonly fetching: string;
  /** This field and most of the following ones are missing until the replica serves clients. */
  readonly role?: "leader" | "follower" | "non-voter" | "removed";
  /** The node that this replica believes to be the leader. 0 means that none is known. */
  readonly leader?: number;
  /** Ids of the current voters, as far as this replica knows, separated by spaces. */
  readonly voters?: string;
  readonly nonVoters?: string;
  /** The highest ballot that this replica promised, as `counter.node`. */
  readonly ballot?: string;
  /** The counter of `ballot`. */
  readonly round?: number;
  /** The last slot that this replica knows to be chosen. */
  readonly chosen?: number;
  /** The last slot that this replica applied. */
  readonly applied?: number;
  /** Revision of this replica's state. */
  readonly revision?: number;
  /**
   * Checksum over all results up to `revision`. Replicas at the same revision must have the same
   * checksum.
   */
  readonly digest?: string;
  readonly logTimeMs?: number;
  /** The last slot that the newest snapshot of this replica covers. */
  readonly checkpoint?: number;
  /** Number of slots whose record on disk this node cannot read. */
  readonly faultySlots?: number;
  /** Number of slots that this node has repaired from its peers since the process started. */
  readonly repairedSlots?: number;
  /**
   * `lost`: the node has lost its record of promises and votes. It must not vote before it has
   * rejoined the cluster.
   */
  readonly vote?: "" | "lost";
  /** The versions of the state machines that are in force, such as `kv 1, jobs 1`. */
  readonly versions?: string;
  /** The versions that this node supports, such as `kv 1, jobs 1-2`. */
  readonly supportedVersions?: string;
  /**
   * Versions that wait to come into force, and the nodes that they wait for. Empty if there are
   * none, or if this node does not lead.
   */
  readonly upgrade?: string;
  /** The same as `upgrade`, if that has failed; otherwise missing. */
  readonly upgradeProblem?: string;
  /** Number of keyed groups that have a replica on this node. */
  readonly groups?: number;
  /** Number of keyed groups that this node leads. */
  readonly ledGroups?: number;
  /** Number of keyed groups whose replica on this node knows no leader, or has stopped. */
  readonly groupsWithoutLeader?: number;
  /** Number of keyed groups that this node leads, and that have fewer voters than they should. */
  readonly groupsLackingCopies?: number;
  /** The undelivered effects of the groups that this node leads, and how many of them have failed. */
  readonly effectsPending?: number;
  readonly effectsFailed?: number;
  /** The exchanges of effects that may be endless, one line for each. */
  readonly longExchanges?: string;
  /** Why this node cannot deliver effects, or cannot finish a transaction whose driver has stopped. */
  readonly effectProblem?: string;
  readonly transactionProblem?: string;
  /** The id of the latest deploy that this node knows; 0 before the first. Missing without `allowDeploy`. */
  readonly deploy?: number;
  /** Why a group that this node leads has another one. */
  readonly deployProblem?: string;
  /** The rooms whose timer has failed here in the last minutes. This field and the next two exist only with `allowDeploy`. */
  readonly failingTimers?: number;
  /** The methods, queries and timers whose calls run one at a time here, because they were slow in the last minute. */
  readonly slowMethods?: number;
  /** How many processes that run deployed code were stopped or have died since the node started. */
  readonly lostRunners?: number;
  /** The longest that a call, timer or query has waited for a runner in the last seconds. Exists only with `allowDeploy`. */
  readonly runnerQueueMs?: number;
  /** The rooms that have used most of the runners' time in the last seconds, such as `reports "ann" 93 %`. Missing if none has run. */
  readonly busiestRooms?: string;
  /** The same for methods, queries and timers, such as `reports.build 93 %, accounts.add 2 %`. */
  readonly busiestMethods?: string;
  /** What is wrong with the deployed code on this node, one line for each problem. Missing if there is none. */
  readonly appProblems?: string;
  /** How many bugs of Quorate the process has survived, and the last of them. Both are missing if there was none. */
  readonly bugs?: number;
  readonly bug?: string;
  /** The wrong clocks that this node has noticed, one line for each. */
  readonly clockProblems?: string;
  /** The peers to which this node has failed to connect for 5 s, one line for each, with the address and the last error. */
  readonly unreachablePeers?: string;
  /** The ids of those peers, in the same order, separated by spaces. */
  readonly unreachableNodes?: string;
  /** The peers whose host names do not resolve on this node, one line for each. */
  readonly unresolvedPeers?: string;
  /** Why keyed state machines do not work on this node; empty if there is no problem. */
  readonly groupProblem?: string;
  /** Why the removal of a member waits. Only the leader of the main group has it, and only meanwhile. */
  readonly removalProblem?: string;
  /** The number of the last failover. This field and the next five exist only if there is or was a standby site. */
  readonly timeline?: number;
  /** How far the standby lags in the groups that this node leads, and how many of them are out of sync. */
  readonly standbyLagMs?: number;
  readonly standbyLagEntries?: number;
  readonly groupsOutOfSync?: number;
  /** Why the arbiter cannot be used, or why a failover does not continue; empty if there is no problem. */
  readonly standbyProblem?: string;
  /** Any of `no-standby`, `standby-down`, `out-of-sync`, `no-arbiter` and `writes-wait`, separated by spaces. */
  readonly standbyRisks?: string;
  /** The copies that the node has set aside in its data folder, as `superseded/<timeline>-<disk>`, separated by spaces. */
  readonly oldData?: string;
  /** How often a state machine threw an error here since the process started. */
  readonly machineErrors?: number;
  /** Description of the last error that a state machine threw here; empty if there was none. */
  readonly machineError?: string;
  /**
   * Why the last checkpoint failed; empty if it succeeded. The log grows as long as checkpoints
   * fail.
   */
  readonly checkpointError?: string;
  /** Why the replica of the main group refuses requests for now; empty while it serves. */
  readonly halt?: string;
  /** Code of the error that stopped the replica; empty if there was none. */
  readonly error?: string;
  /** Why the node has stopped serving; missing unless `state` is `failed`. */
  readonly failure?: string;
  readonly [counter: string]: string | number | undefined;
}
