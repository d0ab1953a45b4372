// The long tier, in the form of steps.mjs. A piece must need at most 20 minutes on two cores, and no other piece
// before it. It leaves out what a step of CI already runs. `$SEED` is a new number in each run.
import { background, npm, suite } from './steps.mjs'

/** Several pieces for what is too long for one. `pieceOf` gets a text such as `2/3`. */
const split = (count, pieceOf) =>
  Array.from({ length: count }, (_, index) => {
    const piece = pieceOf(`${index + 1}/${count}`)
    return { ...piece, name: `${piece.name}-${index + 1}` }
  })

const simulation = (part, words = '--from $SEED') =>
  background(suite(`simulation-${part}`, `test:faults -- simulation --threads 1 --only ${part} ${words}`))

const cluster = (name, words) =>
  suite(`cluster-${name}`, `test:faults -- cluster --seed $SEED --only ${words}`)

// its images get a copy of Node.js, and that of conda-forge requires its own libraries
const deploy = (name, words) => npm(`deploy-${name}`, `test:deploy -- --only ${words}`)

export const pieces = [
  npm('packed-full', 'test:packed'),
  deploy('full', 'schemas,chart,container,clone,compose,group,shards,users,kubernetes,helm,systemd'),
  deploy('clusters', 'compose-cluster,helm-cluster'),
  deploy('pages', 'pages --pages secured-server,three-machines'),
  deploy('upgrade-compose', 'upgrade-compose'),
  deploy('upgrade-others', 'upgrade-kubernetes,upgrade-systemd'),
  suite('browser-full', 'test:browser'),
  { ...npm('release', 'release -- --check'), hasNoTests: true },
  suite('site', 'suite -- site'),
  suite('keycloak', 'test:keycloak'),
  suite('soak', 'bench -- soak'),
  suite(
    'noisy-neighbour',
    'bench -- noisy-neighbour --limits 256 --untimed --loads sessions,retained,prefetch,queues,large-messages,offsets,state-and-traffic,management-gets',
  ),
  suite('parser-fuzz', 'bench -- parser-fuzz --seed $SEED'),
  suite('node24', 'test'),
  { ...npm('node26', 'test'), node: 26 },
  suite('packed-nest', 'test:packed -- nest-new-12-cjs nest-new-12-esm'),
  suite('upgrade-stores', 'test:upgrade -- --full --only stores,rollbacks'),
  suite('upgrade-rolling', 'test:upgrade -- --full --only rolling'),
  npm('sweeps-machine', 'test:sweeps -- --short'),
  suite('sweeps-long', 'test -- --tier long'),
  ...split(3, (part) => suite('interop', `test:interop -- --part ${part}`)),
  ...split(2, (part) => suite('kafka', `test:kafka -- --part ${part}`)),
  ...split(2, (part) => suite('kafka-shards', `test:kafka -- --shards 2 --part ${part}`)),
  ...split(4, (part) =>
    suite('kafka-replicas', `test:kafka -- --shards 2 --replicas 3 --jobs 1 --part ${part}`),
  ),
  suite('amqp-differential', 'test:amqp -- --only differential --seeds $SEED-$((SEED + 39))'),
  suite('jms-kills', 'test:jms -- --only kills,leaders --kills 50'),
  suite('tiering-backlog', 'test:tiering -- --full --only backlog'),
  suite('tiering-kills', 'test:tiering -- --kills 200 --only kills'),
  suite('tiering-servers', 'test:tiering -- --servers minio,garage'),
  cluster('faults', 'faults'),
  cluster('sorting', 'sorting'),
  cluster('queues', 'queues'),
  cluster('mqtt', 'mqtt'),
  cluster('defaults', 'pauses,rolling,two-groups'),
  cluster('replace', 'replace'),
  cluster('keeper-down', 'keeper-down'),
  cluster('partitions-1', 'partitions --faults isolation,deaf,mute,bridge'),
  cluster('partitions-2', 'partitions --faults flapping,loss,kill,group-down'),
  cluster('power-cuts', 'power-cuts'),
  ...split(4, () => cluster('exactly-once', 'exactly-once --changes 50')),
  suite('faults', 'test:faults'),
  suite('crash', 'test:crash -- --seed $SEED'),
  suite('crash-features', 'test:crash -- --features --seed $SEED'),
  suite('crash-retention', 'test:crash -- --retention --seed $SEED'),
  suite('crash-loss', 'test:crash -- loss'),
  suite('examples-rocketmq', 'examples -- --rocketmq'),
  // without Loggie, whose program is in no registry
  ...['debezium', 'canal', 'logback'].map((name) =>
    suite(`connectors-${name}`, `test:connectors -- ${name}`),
  ),
  suite('mcp', 'test:mcp'),
  suite('terminal', 'test:terminal'),

  background(npm('engine-full', 'test:faults -- engine')),
  ...['store', 'replication', 'cluster', 'raft', 'kafka', 'spread', 'grpc', 'retention'].map((part) =>
    simulation(part),
  ),
  ...['tiering', 'queues', 'mqtt', 'jms', 'catalogue'].map((part) => simulation(part)),
  ...['leader', 'follower', 'master', 'slave'].map((role) => ({
    ...simulation('matrix', `--from $SEED --cell ^${role}:`),
    name: `simulation-matrix-${role}`,
  })),
  simulation('scale', '--seed $((21 + SEED % 381)) --count 1'),
  simulation('planted', ''),
].map((piece) => ({ minutesMax: 40, ...piece }))
