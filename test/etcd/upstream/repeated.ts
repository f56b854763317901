import { reasonsByName } from "./left-out.ts";

/**
 * The tests of etcd that run once more, alone, if they fail beside others. Their limits are written into etcd's source,
 * so `QUORATE_PATIENCE` cannot raise them. Any other test fails the run at its first failure.
 */
export const REPEATED: ReadonlyMap<string, string> = reasonsByName({
  "It gives a write, or the event that follows it, at most a second.": `
    V3LockLockWaiter V3ElectionCampaign V3ElectionObserve MutexWaitsOnCurrentHolder MirrorSync WatchMultiWatcher
    V3MaintenanceDefragmentInflightRange V3KVInflightRangeRequests LeasingGetNoLeaseTTL`,
  "It gives each waiter of a barrier 100 ms.": `BarrierSingleNode BarrierMultiNode DoubleBarrier`,
  "It gives a connection or a watch a second to open or to close.": `
    TLSClientCipherSuitesValid DialSetEndpointsBeforeFail DialSetEndpointsAfterFail WatchCancelInit WatchCancelRunning
    WatchCancelDisconnected WatchWithCreatedNotificationDropConn BalancerUnderBlackholeKeepAliveWatch`,
  "It stops or cuts off a member, which may lead, and allows little more time than an election takes.": `
    BalancerUnderServerShutdownWatch BalancerUnderServerShutdownPut BalancerUnderServerShutdownDelete
    BalancerUnderServerShutdownTxn BalancerUnderServerShutdownGetLinearizable BalancerUnderServerShutdownGetSerializable
    BalancerUnderNetworkPartitionPut BalancerUnderNetworkPartitionDelete BalancerUnderNetworkPartitionTxn
    BalancerUnderNetworkPartitionLinearizableGetWithLongTimeout BalancerUnderNetworkPartitionLinearizableGetWithShortTimeout
    BalancerUnderNetworkPartitionSerializableGet BalancerUnderNetworkPartitionLinearizableGetLeaderElection`,
  "It gives a member a few seconds to notice that it has no leader.": `
    GRPCRequireLeader GRPCStreamRequireLeader KVPutWithRequireLeader V3LeaseRequireLeader LeaseWithRequireLeader
    WatchWithRequireLeader BalancerUnderNetworkPartitionWatchLeader BalancerUnderNetworkPartitionWatchFollower`,
  "It gives two restarted members two seconds to find a leader and renew a lease.": `LeaseRenewLostQuorum`,
  "It keeps a lease of a second or two alive.": `V3LeaseKeepAlive LeasingSessionExpire LeasingSessionExpireCancel`,
});
