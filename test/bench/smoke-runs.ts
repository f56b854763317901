export interface SmokeRun {
  /** The arguments of `npm run bench`. The commands of one run share the folder `DATA`. */
  readonly commands: readonly string[];
  /** Matches a figure in their output. */
  readonly figure: RegExp;
}

/** `scale` refuses to report a rate on a busy machine, so scale.test.ts and slow-time.test.ts check its parts. */
export const WITHOUT_SMOKE_RUN: readonly string[] = ["scale"];

/** Each list has a test file of its own, because one process would not finish them all within its time limit. */
export const SMOKE_RUNS: Readonly<Record<"calls" | "data" | "clusters", readonly SmokeRun[]>> = {
  calls: [
    {
      commands: ["peers --only library-bank-keys --against . --keys 100 --rounds 1 --warm-up 0.2 --seconds 0.5"],
      figure: /"snapshotSeconds":\d.*"sides":"Quorate \/ other","rate":\d/u,
    },
    {
      commands: ["peers --only remote-16,library-large --peers none --keys 100 --warm-up 0 --seconds 0.2"],
      figure: /"fullCollections":\[\d+,\d+,\d+,\d+\].*"library-large".*"cpuMicrosPerOp":\d/u,
    },
    { commands: ["replica --against . --keys 100 --callers 4 --rounds 2"], figure: /"cpuSpreadPercent":\d/u },
    {
      commands: ["peers --only put-1,lite-16 --peers bare --keys 100 --warm-up 0 --seconds 0.2 --profile DATA"],
      figure: /"lite-16".*"cpuMicrosPerOp":\d.*"sides":"Quorate \/ bare","rate":\d/u,
    },
    { commands: ["counts --only put --callers 4 --rounds 2"], figure: /"functionCalls":[1-9]/u },
    { commands: ["overload --only method --loads 0.5 --seconds 3"], figure: /"successPercent":\d/u },
    { commands: ["killed-leader --rounds 1"], figure: /"medianMs":\d/u },
    { commands: ["room-sizes --megabytes 10 --calls 20"], figure: /"microsIn100Kb":\d/u },
    { commands: ["idle-workers --connections 3 --rounds 5"], figure: /"cpuMsPerJob":\d/u },
  ],
  data: [
    { commands: ["restart-pause --keys 1000"], figure: /Ms":\d/u },
    { commands: ["store --megabytes 1 --rounds 1 --seconds 0.2"], figure: /"fileBytes":[1-9]/u },
    { commands: ["import --keys 10000"], figure: /"secondHalfToFirst":\d/u },
    {
      commands: [
        "rooms --data DATA --groups 2 --keys 1000 --rest 0 --seconds 0",
        "rooms-restart --data DATA --groups 2 --keys 1000",
      ],
      figure: /"bytesPerRoom":-?\d[^]*"cpuSeconds":\d/u,
    },
    {
      commands: ["disk --only keys-1024 --nodes 1 --mebibytes 2 --seconds 0.5 --load-seconds 0.5"],
      figure: /size of the snapshots \/ keys and values: \d/u,
    },
    { commands: ["databases --rounds 20 --only batches"], figure: /"runsPerSecond":\d/u },
    { commands: ["large-group --mebibytes 1"], figure: /"restoreMiB":[1-9]/u },
  ],
  clusters: [
    { commands: ["idle-groups --groups 16 --rest 0 --seconds 0.5"], figure: /"firstCalls":\{"calls":2,"medianMs":\d/u },
    {
      commands: ["sites --only three-sites,registers --rtt 20 --groups 1 --calls 1 --seconds 1"],
      figure: /"rttMs":20,"measured":\d/u,
    },
    { commands: ["nines --only one-site,kill --groups 1 --rounds 1"], figure: /"fault":"kill","rounds":1/u },
    { commands: ["scale-work --nodes 4 --groups 1 --rate 20 --rest 1"], figure: /"nodes":4/u },
    { commands: ["scale-repair --nodes 4 --groups 1"], figure: /"lostCopies":[1-9]\d*,"seconds":\d/u },
    { commands: ["window"], figure: /"windowSlots":256,"slotsPerSecond":\{"1":[1-9]/u },
  ],
};
