// The steps of `.ci/run` and `npm run test:all`. The stages run one after the other. The lanes of a stage run side by
// side, and the steps of a lane in order. A step has:
//
//     name, command   the command runs in bash, and must print `N passed, N failed`
//     hasNoTests      the command prints no such line, so only its exit code counts
//     isRequired      if the step fails, the later stages do not run
//     isBackground    the step only computes, so it runs at the lowest priority, and the next stage does not wait for it
//     isLong          only `--all` or its name chooses the step
//     minutesMax      the step fails after this time (default 15), so that a hang ends the run with the step's log

const npm = (name, words) => ({ name, command: `npm run --silent ${words}` })
const slow = (step) => ({ ...step, minutesMax: 30 })
const background = (step) => ({ ...step, isBackground: true, minutesMax: 80 })
const long = (step) => ({ ...step, isLong: true, minutesMax: 360 })

/** Without npm, which would build dist/ again for this version while other steps use it. */
const onNode24 = (name, words) => ({
  name,
  command: `PATH="$CI_TOOLS/node24/bin:$PATH" "$CI_TOOLS/node24/bin/node" ${words}`,
})

/**
 * Node.js 24 with these flags needs a third less CPU time than 20. A seed gives the same schedule on both.
 * With more threads, each part would load and compile the program again in each of them.
 */
const SIMULATION = [
  '--no-turbofan --no-flush-bytecode --initial-old-space-size=512 --max-semi-space-size=32 --single-threaded-gc',
  'dist/test/simulation/run.js --threads 1',
].join(' ')

export const stages = [
  [
    [{ name: 'install', command: 'npm ci', hasNoTests: true, isRequired: true }],
    [{ name: 'tools', command: '.ci/install-tools "$CI_TOOLS"', hasNoTests: true }],
  ],
  [
    [{ ...npm('lint', 'lint'), hasNoTests: true }],
    [{ name: 'clients', command: 'node .ci/build-clients.mjs', hasNoTests: true, isRequired: true }],
  ],
  // these steps measure CPU time, so nothing runs beside them
  [[npm('gate', 'bench -- gate'), npm('commands', 'bench -- commands')]],
  // Clients have timeouts of 3 s, which starved processes miss. So a step that fills both cores with servers has a
  // stage of its own, and no stage has more than two lanes. The background steps use the time that is left.
  [
    [slow(npm('interop', 'test:interop -- --short'))],
    [background(onNode24('simulation', `${SIMULATION} --short`))],
    [
      // compiles the server for `tiering` on a new machine
      background({ ...npm('versitygw', 'test:tiering -- --install'), hasNoTests: true }),
      background(npm('engine', 'test:faults -- engine --cache "$CI_CACHE"')),
    ],
  ],
  [[slow({ name: 'test', command: 'npm test' })]],
  [
    [
      onNode24(
        'node24-gateways',
        'scripts/test.mjs e2e/send-and-consume e2e/grpc-port e2e/grpc-cluster e2e/kafka-records',
      ),
      slow(npm('sweeps', 'test:sweeps -- --short')),
      npm('amqp', 'test:amqp -- --short'),
      npm('mqtt', 'test:mqtt'),
    ],
    [
      npm('replication', 'test:crash -- replication --cycles 1'),
      npm('monitoring', 'test:monitoring'),
      npm('h2spec', 'test:faults -- h2spec'),
      npm('addresses', 'test:addresses'),
      // writes into a folder that `packed` and `deploy` pack, so it must not run beside them
      npm('examples', 'examples -- --official'),
      npm('cluster', 'test:faults -- cluster --short'),
      npm('kafka', 'test:kafka -- --short'),
      npm('kafka-shards', 'test:kafka -- --short --shards 2 --only java4,librdkafka,streams'),
      npm('jms', 'test:jms'),
      npm('tiering', 'test:tiering'),
      // writes only dist/executable, which no other step reads
      npm('executable', 'test:executable'),
    ],
  ],
  [
    [
      slow(npm('packed', 'test:packed -- --short')),
      npm('soak', 'bench -- soak --short'),
      slow(npm('upgrade', 'test:upgrade')),
    ],
    [npm('deploy', 'test:deploy -- --short'), npm('browser', 'test:browser -- --size small')],
  ],
  // one lane, because some scenarios depend on the speed of the machine
  [
    [
      onNode24('node24-unit', 'scripts/test.mjs --tier unit'),
      npm('sweeps-full', 'test:sweeps'),
      npm('simulation-full', 'test:faults -- simulation'),
      npm('interop-full', 'test:interop'),
      npm('kafka-full', 'test:kafka'),
      npm('kafka-shards-full', 'test:kafka -- --shards 2'),
      npm('kafka-replicas-full', 'test:kafka -- --shards 2 --replicas 3 --jobs 1'),
      npm('amqp-full', 'test:amqp'),
      npm('jms-kills', 'test:jms -- --only kills,leaders --kills 50'),
      npm('tiering-full', 'test:tiering -- --full --kills 200'),
      npm('tiering-servers', 'test:tiering -- --servers minio,garage'),
      npm('cluster-full', 'test:faults -- cluster'),
      npm('packed-full', 'test:packed'),
      npm('deploy-full', 'test:deploy'),
      npm('browser-large', 'test:browser -- --size large'),
      npm('faults', 'test:faults'),
      npm('crash', 'test:crash'),
      npm('crash-features', 'test:crash -- --features'),
      npm('crash-loss', 'test:crash -- loss'),
      npm('examples-rocketmq', 'examples -- --rocketmq'),
      // without Loggie, whose program is in no registry
      ...['debezium', 'canal', 'logback'].map((name) =>
        npm(`connectors-${name}`, `test:connectors -- ${name}`),
      ),
      // the Inspector requires Node.js 22.19
      onNode24('mcp', '--test-reporter=./dist/test/harness/reporter.js test/mcp/run.mjs'),
      npm('terminal', 'test:terminal'),
      {
        name: 'node24-nest',
        command:
          'PATH="$CI_TOOLS/node24/bin:$PATH" node --test-reporter=./dist/test/harness/reporter.js scripts/packed.mjs nest-new-12-cjs nest-new-12-esm',
      },
      npm('soak-full', 'bench -- soak'),
    ].map(long),
  ],
]
