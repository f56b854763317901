/** What a report needs from the protocol of a database. Texts are made on demand, because most runs pass. */
import type { Clues } from "../clues.ts";

export interface Statement {
  /** Its kind, such as `UPDATE accounts`. Each run aims its faults at some kinds. */
  readonly topic: string;
  /** A part of a handshake, or a driver's housekeeping. A report shows it only if it fails or waits. */
  readonly isRoutine: boolean;
  /** Whether it only steers a transaction or a session, as `BEGIN` does, and so succeeds whatever the data are. */
  readonly isControl?: boolean;
  show(clues: Clues): string;
}

export interface Result {
  readonly isError: boolean;
  show(clues: Clues): string;
}

/** Each offset counts the bytes of its direction, up to the end of the message. */
export interface DecoderListener {
  sent(statement: Statement, offset: number): void;
  /** A second call corrects the result. */
  answered(statement: Statement, result: Result, offset: number): void;
  /** The server has sent something that answers no statement. */
  pushed(message: Result, offset: number): void;
}

/** Follows both directions of one connection. It only describes, so it accepts any bytes. */
export interface Decoder {
  readonly isInTransaction: boolean;
  pushRequest(bytes: Uint8Array): void;
  pushReply(bytes: Uint8Array): void;
}

export type CreateDecoder = (listener: DecoderListener) => Decoder;
