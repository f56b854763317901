/** The tests of etcd that do not run, by their reason. Each name lacks its prefix `Test`. */
const NAMES_BY_REASON: Readonly<Record<string, string>> = {
  "It uses the v2 API, which is not served.": `
    V2Set V2CreateUpdate V2CAS V2Delete V2CAD V2Unique V2Get V2QuorumGet V2Watch V2WatchWithIndex V2WatchKeyInDir V2Head`,
  "It checks by the v2 API that the cluster makes progress.": `
    ClusterOf1 ClusterOf3 TLSClusterOf3 PauseMember RestartMember SnapshotAndRestartMember
    NetworkPartition5MembersLeaderInMinority NetworkPartition5MembersLeaderInMajority NetworkPartition4Members`,
  "It forms the cluster by etcd's discovery service.": `
    ClusterOf1UsingDiscovery ClusterOf3UsingDiscovery TLSClusterOf3UsingDiscovery`,
  "It changes members, which only `quorate member` does.": `
    DoubleClusterSizeOf1 DoubleClusterSizeOf3 DoubleTLSClusterSizeOf3 DecreaseClusterSizeOf3 DecreaseClusterSizeOf5
    AddMemberAfterClusterFullRotation Issue2681 Issue2746 Issue2746WithThree Issue2904 Issue3699 RejectUnhealthyAdd
    RejectUnhealthyRemove RestartRemoved MemberAdd MemberAddWithExistingURLs MemberRemove MemberUpdate MemberAddUpdateWrongURLs`,
  "It adds or promotes a learner, which only `quorate member` does.": `
    MemberAddForLearner MemberPromote MemberPromoteMemberNotLearner MemberPromoteMemberNotExist MaxLearnerInCluster
    KVForLearner BalancerSupportLearner MoveLeaderToLearnerError TransferLeadershipWithLearner`,
  "It moves the leader, which only `quorate member transfer` does.": `
    MoveLeader MoveLeaderService MoveLeaderError MaintenanceMoveLeader`,
  "It embeds etcd's server, and starts no cluster.": `EmbedEtcd EmbedEtcdGracefulStopSecure EmbedEtcdGracefulStopInsecure`,
  "It opens or changes etcd's files.": `
    ForceNewCluster LaunchDuplicateMemberShouldFail V3CorruptAlarm V3CorruptAlarmWithLeaseCorrupted MaintenanceSnapshotErrorInflight`,
  "It reads etcd's metrics.": `
    MetricDbSizeBoot MetricDbSizeDefrag MetricDbSizeDefragDebugging MetricQuotaBackendBytes MetricsHealth
    V3WatchRestoreSnapshotUnsync V3WatchCancellation WatchCancelOnServer`,
  "It creates users or roles. Quorate has tokens instead.": `
    V3AuthEmptyUserGet V3AuthTokenWithDisable V3AuthRevision V3AuthWithLeaseRevokeWithRoot V3AuthWithLeaseRevokeWithRootJWT
    V3AuthWithLeaseRevoke V3AuthWithLeaseAttach V3AuthNonAuthorizedRPCs V3AuthOldRevConcurrent V3AuthRestartMember
    V3AuthWatchAndTokenExpire V3AuthWatchErrorAndWatchId0 RoleError UserError UserErrorAuth GetTokenWithoutAuth`,
  "It asks for a hash of etcd's database. Quorate's replicas compare their states themselves.": `
    V3HashKV V3Hash V3HashRestart MaintenanceHashKV`,
  "It lowers the quota of the store, which is fixed.": `V3StorageQuotaApply V3StorageQuotaAPI KVPutError`,
  "It raises an alarm by hand. Here an alarm begins and ends with its cause.": `V3AlarmDeactivate`,
  "It expects a limit of 128 operations in a transaction, or sets one.": `V3TxnTooManyOps TxnError`,
  "It sets the largest size of a request, which is fixed.": `V3LargeRequests KVLargeRequests`,
  "It expects ten revisions of 1 MB in one answer of a watch. Here each gets its own.": `
    WatchFragmentDisable WatchFragmentDisableWithGRPCLimit WatchFragmentEnable WatchFragmentEnableWithGRPCLimit`,
  "It sets the interval of progress notices, which is fixed.": `
    WatchWithProgressNotify WatchWithProgressNotifyNoEvent ConfigurableWatchProgressNotifyInterval`,
  "It sets the cipher suites, which are those of Node.": `TLSClientCipherSuitesMismatch`,
  "It expects a server to present an expired certificate. A node keeps its last valid one.": `
    TLSReloadAtomicReplace TLSReloadCopy TLSReloadCopyIPOnly`,
  "It expects each change of leader to begin the TTLs again. Here only an outage does.": `V3LeasePrmote V3LeaseCheckpoint`,
  "It expects a leader that is cut off to renew a lease. Here a renewal needs a quorum.": `V3LeaseFailover`,
  "It expects a read to fail when the leader changes. Here it waits for the next one.": `DropReadUnderNetworkPartition`,
  "It waits for a channel of etcd's server.": `TxnReadRetry`,
};

export function reasonsByName(namesByReason: Readonly<Record<string, string>>): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(namesByReason).flatMap(([reason, names]) =>
      names.match(/\w+/gu)!.map((name) => [`Test${name}`, reason]),
    ),
  );
}

export const LEFT_OUT: ReadonlyMap<string, string> = reasonsByName(NAMES_BY_REASON);
