import type { JSX } from "preact";
import { count } from "../../shared/format";
import { messages } from "../../shared/i18n";
import { Await, Badge, Notice } from "../../shared/Status";
import { useGet, useRefresh } from "../api";
import { Figures } from "../Figures";
import { text } from "../messages";
import { Page } from "../Page";
import { State } from "../State";
import { Table } from "../Table";
import type { Cluster as Status } from "../types";

const own = messages(
  {
    nodes: "Nodes",
    node: "Node",
    zone: "Zone",
    version: "Version",
    leaders: "Leaders",
    replicas: "Replicas",
    shards: "Shards",
    directory: "0 (directory)",
    leader: "Leader",
    level: "Feature level",
    learner: "learner",
    down: "down",
    lag: (entries: string) => `lag ${entries}`,
    moving: (shard: number) => `A replica of shard ${shard} is moving.`,
  },
  {
    nodes: "Nodi",
    node: "Nodo",
    zone: "Zona",
    version: "Versione",
    leaders: "Leader",
    replicas: "Repliche",
    shards: "Shard",
    directory: "0 (directory)",
    leader: "Leader",
    level: "Livello di funzionalità",
    learner: "learner",
    down: "non risponde",
    lag: (entries) => `ritardo ${entries}`,
    moving: (shard) => `Una replica dello shard ${shard} è in spostamento.`,
  },
);

function NodeState({ node }: { node: Status["nodes"][number] }): JSX.Element {
  if (!node.alive) return <State name="down" />;
  if (node.diskFull) return <State name="diskFull" />;
  return <State name={node.stopping ? "stopping" : "up"} />;
}

function Replicas({ shard }: { shard: Status["shards"][number] }): JSX.Element {
  return (
    <span class="badges">
      {shard.replicas.map(({ node, voter, alive, lag, halted }) => {
        const notes = [!voter && own.learner, !alive && own.down, lag > 0 && own.lag(count(lag)), halted];
        return (
          <Badge key={node} tone={alive && !halted ? "info" : "danger"}>
            {[`${own.node} ${node}`, ...notes].filter(Boolean).join(", ")}
          </Badge>
        );
      })}
    </span>
  );
}

export function Cluster(): JSX.Element {
  const cluster = useRefresh(useGet<Status>(["cluster"]), 5);
  return (
    <Page title={text.cluster} source={cluster}>
      <Await value={cluster}>
        {({ health, nodes, shards, moves }) => (
          <>
            <Figures
              figures={[
                [text.state, <State key="health" name={health} />],
                [own.nodes, `${nodes.filter((node) => node.alive).length}/${nodes.length}`],
                [own.shards, `${shards.filter((shard) => shard.health === "healthy").length}/${shards.length}`],
              ]}
            />
            {moves.map(({ shard }) => (
              <Notice key={shard}>{own.moving(shard)}</Notice>
            ))}
            <h2>{own.nodes}</h2>
            <Table
              label={own.nodes}
              rows={nodes}
              columns={[
                { title: own.node, cell: (node) => node.id },
                { title: text.address, cell: (node) => node.endpoint },
                { title: own.zone, cell: (node) => node.zone || "–" },
                { title: own.version, cell: (node) => node.version },
                { title: own.leaders, kind: "number", cell: (node) => node.leads },
                { title: own.replicas, kind: "number", cell: (node) => node.replicas },
                {
                  title: text.state,
                  kind: "short",
                  cell: (node) => (
                    <>
                      <NodeState node={node} /> <span class="muted">{node.state}</span>
                    </>
                  ),
                },
              ]}
            />
            <h2>{own.shards}</h2>
            <Table
              label={own.shards}
              rows={shards}
              columns={[
                { title: "Shard", cell: (shard) => shard.id || own.directory },
                { title: own.leader, cell: ({ leader }) => (leader == null ? "–" : `${own.node} ${leader}`) },
                { title: own.replicas, cell: (shard) => <Replicas shard={shard} /> },
                { title: own.level, kind: "number", cell: (shard) => shard.featureLevel },
                { title: text.state, kind: "short", cell: (shard) => <State name={shard.health} /> },
              ]}
            />
          </>
        )}
      </Await>
    </Page>
  );
}
