// `npm run test:upgrade`: this build beside the real releases. See README.md.

import { after, describe, it } from 'node:test'
import { parseArgs } from 'node:util'
import { expectExit, print } from '../harness/report.ts'
import { adoptionScenarios } from './adoption.ts'
import { localTopicScenarios } from './local-topics.ts'
import { ownerScenarios } from './owners.ts'
import { queueRuleScenarios } from './queue-rules.ts'
import { recordTimeScenarios } from './record-times.ts'
import { install, RELEASES } from './releases.ts'
import { rollbackScenarios } from './rollbacks.ts'
import { rollingScenarios } from './rolling.ts'
import { shardScenarios } from './shards.ts'
import { storeScenarios } from './stores.ts'

const PARTS = {
  rolling: rollingScenarios,
  stores: storeScenarios,
  rollbacks: rollbackScenarios,
  shards: shardScenarios,
  owners: ownerScenarios,
  adoption: adoptionScenarios,
  'queue-rules': queueRuleScenarios,
  'local-topics': localTopicScenarios,
  'record-times': recordTimeScenarios,
}

const NAMES = [...Object.keys(PARTS), ...RELEASES.map(({ version }) => version)]

const HELP = `npm run test:upgrade -- [options]
Runs this build beside the real releases, on loopback.
  --only A,B    only these parts or releases: ${NAMES.join(', ')}
  --check TEXT  only the checks whose names contain the text
  --full        also ends each store in the other way, and runs the long checks for all releases
  --install     only builds the releases. This requires the git history and the npm registry`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    check: { type: 'string', default: '' },
    full: { type: 'boolean' },
    install: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const only = values.only?.split(',') ?? NAMES
const unknown = only.find((name) => !NAMES.includes(name))
const chosen = Object.entries(PARTS)
  .flatMap(([part, scenarios]) =>
    scenarios
      .filter(
        ({ isLong, release }) =>
          (values.full || !isLong) && (only.includes(part) || only.includes(release.version)),
      )
      .map(({ name, release, run }) => ({ name: `${part}, ${release.version}: ${name}`, run })),
  )
  .filter(({ name }) => name.includes(values.check))

if (values.help) print(HELP)
else if (unknown !== undefined || chosen.length === 0) {
  process.stderr.write(`No check matches ${unknown ?? values.check}.\n${HELP}\n`)
  process.exitCode = 2
} else {
  for (const release of RELEASES) install(release)
  // most of the time is spent waiting for restarts
  if (!values.install)
    describe('upgrades', { concurrency: 3 }, () => {
      for (const { name, run } of chosen) it(name, { timeout: 15 * 60_000 }, async (t) => void (await run(t)))
      after(() => expectExit())
    })
}
