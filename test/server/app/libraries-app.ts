/** An application with libraries that use the clock, random numbers and globals, also while they load. */
import { addDays, format } from "date-fns";
import Decimal from "decimal.js";
import _ from "lodash";
import { room } from "quorate";
import { z } from "zod";

export const orders = room({
  name: "orders",
  state: { total: "0" },
  input: { place: z.object({ email: z.email(), prices: z.array(z.string()), days: z.number().default(2) }) },
  methods: {
    place(c, { prices, days }) {
      c.state = _.cloneDeep(c.state);
      c.state.total = Decimal.sum(c.state.total, ..._.shuffle(prices)).toString();
      return { total: c.state.total, due: format(addDays(new Date(), days), "yyyy-MM-dd HH:mm") };
    },
  },
});
