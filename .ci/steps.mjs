// The steps of `.ci/run`. The stages run one after the other. The lanes of a stage run side by side, and the steps of
// a lane in order. A step, and also a piece of the long tier (pieces.mjs), has:
//
//     name, command   the command runs in bash, and must print `N passed, N failed`
//     node            the version of Node.js that install-tools has installed for it. Default: the machine's
//     hasNoTests      the command prints no closing line, so only its exit code counts
//     isRequired      if the step fails, the later stages do not run
//     isBackground    the step only computes, so it runs at the lowest priority, and the next stage does not wait for it
//     unlessPassed    the step is skipped if no file in `paths` has changed since the last pass of this `piece`
//     minutesMax      the step fails after this time (default 15), so that a hang ends the run with the step's log

/** Runs a script of package.json on the machine's Node.js, which may be the oldest one that TernMQ supports. */
export const npm = (name, words) => ({ name, command: `npm run --silent ${words}` })

/** The same on the version that the image and the executable have. */
export const suite = (name, words) => ({ ...npm(name, words), node: 24 })

export const background = (step) => ({ ...step, isBackground: true, minutesMax: 120 })
const slow = (step) => ({ ...step, minutesMax: 30 })
const unlessPassed = (piece, paths, step) => ({ ...step, unlessPassed: { piece, paths } })

/**
 * The stages that all steps and pieces require.
 * @param isClean whether the packages are installed again, even if they are current
 * @param isLong whether the tools of the long tier are installed too
 */
export function setup({ isClean, isLong }) {
  const required = (name, command) => ({ name, command, hasNoTests: true, isRequired: true })
  const isCurrent = isClean ? 'false' : '[ node_modules/.package-lock.json -nt package-lock.json ]'
  const install = `if ${isCurrent}; then npm run --silent build; else npm ci; fi`
  return [
    [
      [required('install', `unset CI_BUILT; ${install}`)],
      [required('tools', `.ci/install-tools "$CI_TOOLS"${isLong ? ' long' : ''}`)],
    ],
    [[required('clients', 'node .ci/build-clients.mjs')]],
  ]
}

export const stages = [
  [
    [{ ...npm('lint', 'lint'), hasNoTests: true }],
    [{ name: 'workflows', command: 'actionlint', hasNoTests: true }],
  ],
  // these steps measure CPU time, so nothing runs beside them
  [[npm('gate', 'bench -- gate'), npm('commands', 'bench -- commands')]],
  // Clients have timeouts of 3 s, which starved processes miss. So a step that fills both cores with servers has a
  // stage of its own, and no stage has more than two lanes. The background steps use the time that is left.
  [
    [slow(suite('interop', 'test:interop -- --short'))],
    [background(suite('simulation', 'test:faults -- simulation --short --threads 1'))],
    [
      // compiles the server for `tiering` on a new machine
      background({ ...npm('versitygw', 'test:tiering -- --install'), hasNoTests: true }),
      unlessPassed(
        'engine-full',
        ['engine', 'scripts/engine*', 'src/replication/raft/engine', 'test/engine'],
        background(npm('engine', 'test:faults -- engine')),
      ),
    ],
  ],
  [[slow({ name: 'test', command: 'npm test' })]],
  [
    [
      // shares the two cores with the other lane and the simulation
      { ...suite('sweeps', 'test:sweeps -- --short'), minutesMax: 45 },
      suite('amqp', 'test:amqp -- --short'),
      suite('mqtt', 'test:mqtt'),
      slow(suite('upgrade', 'test:upgrade')),
    ],
    [
      suite('replication', 'test:crash -- replication --cycles 1'),
      suite('monitoring', 'test:monitoring'),
      suite('h2spec', 'test:faults -- h2spec'),
      suite('addresses', 'test:addresses'),
      // writes into a folder that `packed` and `deploy` pack, so it must not run beside them
      suite('examples', 'examples -- --official'),
      suite('cluster', 'test:faults -- cluster --short'),
      suite('kafka', 'test:kafka -- --short'),
      suite('kafka-shards', 'test:kafka -- --short --shards 2 --only java4,librdkafka,streams'),
      suite('jms', 'test:jms'),
      suite('tiering', 'test:tiering'),
      // writes only dist/executable, which no other step reads
      npm('executable', 'test:executable'),
    ],
  ],
  [
    [
      unlessPassed(
        'packed-full',
        [
          'package*.json',
          'scripts/bundle*',
          'scripts/packed*',
          'scripts/types.mjs',
          'src/nestjs',
          'src/testing',
          'docs/start/testing.md',
        ],
        slow(npm('packed', 'test:packed -- --short')),
      ),
      slow(npm('pages', 'test:deploy -- --short --only pages')),
    ],
    [
      unlessPassed(
        'deploy-full',
        ['deploy', 'scripts/manifests.mjs', 'src/server/config', 'test/deploy'],
        npm('deploy', 'test:deploy -- --short'),
      ),
      unlessPassed(
        'browser-full',
        ['dashboard', 'src/dashboard', 'test/browser'],
        suite('browser', 'test:browser -- --size small'),
      ),
    ],
  ],
]
