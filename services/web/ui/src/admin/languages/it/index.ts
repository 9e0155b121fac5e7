export * from "../../../languages/it/shared";
export * from "./accounts";
export * from "./directory";
export * from "./domains";
export * from "./flow";
export * from "./general";
export * from "./retention";
export * from "./rules";
