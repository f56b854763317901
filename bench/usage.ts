/** What `npm run bench -- --help` prints. */
export const USAGE = `usage: npm run bench -- NAME [OPTION]... [--json]

peers: keys, locks, applications and state machines beside etcd, Redlock, Postgres and hashicorp/raft, and the cost of servers at rest
    [--only LOAD,...] [--peers PEER,...|none] [--against CHECKOUT,...] [--rounds N] [--seconds N] [--warm-up SECONDS] [--callers N] [--keys N] [--value-bytes N] [--profile FOLDER] [--plot FILE.svg] [--folder PATH]
replica: what one command costs a replica, without disk and network
    [--only MACHINE,...] [--against CHECKOUT,...] [--keys N] [--callers PER_BATCH] [--value-bytes N] [--rounds TURNS] [--profile FOLDER] [--folder PATH]
counts: function calls, allocations and wake-ups: under load, at rest and for a lone caller
    [--only CALL,...] [--against CHECKOUT] [--callers N] [--rounds N] [--folder PATH]
overload: successes and latencies at multiples of the capacity
    [--only put,method,face,etcd,hot-lock,locks,ranges,small-put] [--loads MULTIPLE,...] [--cpu-percent N] [--seconds N] [--connections N] [--plot FILE.svg] [--folder PATH]
large-group: the backup, restore, copy and split of one large group
    [--mebibytes N] [--folder PATH]
store: the transactions, restarts and snapshots of a replicated SQLite
    [--only mix] [--against CHECKOUT] [--seconds N] [--megabytes N] [--rounds N] [--folder PATH]
databases: the speed and memory of a simulation with a real Postgres
    [--rounds RUNS] [--only batches]
window: slots a second by window and round trip
    [--value-bytes N]
room-sizes: the CPU time of a call by the size of its room
    [--megabytes N] [--calls N] [--folder PATH]
rooms, rooms-restart: the memory of an idle room, and the time of a restart
    [--data PATH] [--checkout CHECKOUT] [--groups N] [--keys N] [--value-bytes N] [--rest N] [--seconds N] [--folder PATH]
restart-pause: how long an embedded node holds the event loop while it starts
    [--checkout CHECKOUT] [--keys N] [--folder PATH]
idle-groups: what idle groups cost, and the first call to one
    [--groups N] [--rest N] [--seconds N] [--folder PATH]
killed-leader: the pause after the death of a leader
    [--rounds N] [--against CHECKOUT] [--folder PATH]
import: the second half of a bulk import against the first
    [--keys N] [--value-bytes N] [--folder PATH]
disk: calls and restarts with more data than memory
    [--only keys-1024,keys-100,rooms] [--nodes N] [--mebibytes N] [--against CHECKOUT] [--seconds N] [--load-seconds N] [--folder PATH]
sites: the costs of distance, and the pauses after the loss of a site
    [--only PART,...] [--rtt MS,...] [--groups N] [--calls N] [--load-seconds N] [--seconds N] [--folder PATH]
nines: the slowest call by layout and fault
    [--only LAYOUT_OR_FAULT,...] [--rtt MS] [--groups N] [--rounds N] [--folder PATH]
scale: calls a second by the number of nodes
    [--nodes N,...] [--cpu-percent N] [--groups PER_NODE] [--callers PER_NODE] [--warm-up N] [--rounds N] [--seconds N] [--folder PATH]
scale-work: the work of the busiest node in a simulated large cluster
    [--nodes N,...] [--groups PER_NODE] [--rate CALLS_PER_NODE] [--rest N] [--seconds N]
scale-repair: the time of a repair in a simulated large cluster
    [--nodes N,...] [--groups PER_NODE]
idle-workers: the CPU time that one job costs the nodes, beside few and many idle workers
    [--connections N,...] [--rounds N] [--against CHECKOUT] [--folder PATH]

bench/README.md describes the methods.
`;
