import type { RoomDefinition } from "quorate";

export type BookShape = "object" | "map" | "list";

export declare const books: RoomDefinition<
  unknown,
  {
    fill(input: { shape: BookShape; count: number }): void;
    object(id: number): number;
    map(id: number): number;
    list(id: number): number;
  },
  object
>;
