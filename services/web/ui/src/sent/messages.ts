import { messages } from "../shared/i18n";

export const t = messages("delivery", {
  title: "Delivery",
  states: {
    scheduled: "Scheduled",
    queued: "Sending",
    deferred: "Waiting",
    held: "Held",
    delivered: "Delivered",
    relayed: "Delivered",
    failed: "Failed",
    canceled: "Canceled",
    unknown: "Unknown",
  },
  acceptedBy: (host: string) => `accepted by ${host}`,
  theirServer: "the recipient’s server",
  heldForReview: "Held for review",
  heldByAdministrator: "an administrator has to release it",
  nextAttempt: (time: string) => `next attempt ${time}`,
  willBeSent: (time: string) => `This message will be sent on ${time}.`,
  cancel: "Cancel sending",
  tooLate: "It is too late: the message has been sent.",
});
