import { fromReducer, keyed } from "quorate";

const counter = { initial: 0, apply: (count) => [count + 1, count + 1] };

export const total = fromReducer({ name: "total", version: 1, ...counter });
export const rooms = keyed(fromReducer({ name: "rooms", version: 2, ...counter }));
