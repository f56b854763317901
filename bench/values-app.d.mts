import type { RoomDefinition } from "quorate";

export declare const values: RoomDefinition<string, { set(next: string): void }, object>;
