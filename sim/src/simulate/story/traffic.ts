export interface Message {
  readonly from: string;
  readonly to: string;
  readonly topic: string;
  readonly value: unknown;
}

/** Learns of all messages and disk operations. */
export interface TrafficObserver {
  sent(message: Message): void;
  /** A duplicate is received or lost a second time. */
  received(message: Message): void;
  lost(message: Message): void;
  read(name: string, records: readonly unknown[]): void;
  /**
   * @param bytes - those of a read or write.
   * @param isOvertaken - whether an asynchronous call that was made later has taken such a step first.
   */
  usedFile(name: string, what: string, line: string, bytes: Uint8Array | undefined, isOvertaken: boolean): void;
  /** Returns the function that learns of the sync. */
  appended(name: string, record: unknown): () => void;
}
