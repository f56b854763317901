// The application of `bench app`: the room that does what values-machine.mjs does.
import { room } from "quorate";

export const values = room({ name: "values", state: "", methods: { set: (c, next) => void (c.state = next) } });
