import type { ReplicaObserver } from "@quorate/log";

/** Returns an observer that passes everything to two others. */
export function bothObservers(one: ReplicaObserver, other: ReplicaObserver): ReplicaObserver {
  return {
    keptEntryBytesMax: Math.max(one.keptEntryBytesMax ?? Infinity, other.keptEntryBytesMax ?? Infinity),
    began(...args) {
      one.began(...args);
      other.began(...args);
    },
    output(output, nowMs) {
      one.output(output, nowMs);
      other.output(output, nowMs);
    },
    readsAsked(token) {
      one.readsAsked(token);
      other.readsAsked(token);
    },
    readsAnswered(bound, validUntilMs) {
      one.readsAnswered(bound, validUntilMs);
      other.readsAnswered(bound, validUntilMs);
    },
    applied(entry, tookEffect, composite) {
      one.applied(entry, tookEffect, composite);
      other.applied(entry, tookEffect, composite);
    },
    checkpointing(head, composite) {
      one.checkpointing(head, composite);
      other.checkpointing(head, composite);
    },
    checkpointed(head) {
      one.checkpointed(head);
      other.checkpointed(head);
    },
    installed(head, composite, engine) {
      one.installed(head, composite, engine);
      other.installed(head, composite, engine);
    },
  };
}
