import { stored } from "../shared/stored";

/** What a row of a list is. The browser remembers the account's preference, so that the first paint has it. */
export const groupingChoice = stored("grouping", ["conversations", "messages"]);

/** Without conversations, the id of an email takes the place of its thread's, in rows and in routes. */
export const isEmailId = (id: string): boolean => id.startsWith("E");
