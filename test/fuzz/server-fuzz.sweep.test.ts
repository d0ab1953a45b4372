import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { TestSystem } from '../harness/test-system.ts'
import { supportedRequests } from '../supported-requests.ts'
import { brokerProbe, fuzzServer, KEPT, type Responses } from './server-fuzz.ts'

// For a longer run: FUZZ_REQUESTS=1000000 npm test -- server-fuzz. FUZZ_SEED repeats a run with the
// seed it printed.
const requests = Number(process.env.FUZZ_REQUESTS ?? 2000)
const seed = process.env.FUZZ_SEED ?? String(Date.now())

const odd = {
  enablePropertyFilter: 'true',
  traceTopicEnable: 'true',
  recallMessageEnable: 'true',
  dedupWindowMs: '60000',
  autoCreatedTopicsMax: '1000',
  autoCreatedGroupsMax: '1000',
}
const root = { accessKey: 'root', secretKey: 'root-secret' }
const withUsers = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: root.accessKey, password: root.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(root),
}

interface Kept {
  readonly bodies: readonly string[]
  readonly system: TestSystem
}

async function start(t: TestContext, settings: Readonly<Record<string, string>>): Promise<Kept> {
  const system = await TestSystem.start(t, { settings: { ...odd, ...settings } })
  const client = await system.client('initAuthenticationUser' in settings ? root : {})
  for (const topic of [KEPT, 'orders', 'timed', 'ordered'])
    await client.admin.createTopic({ topic, queueCount: 2 })
  const bodies = Array.from({ length: 20 }, (_, index) => `kept ${index}`)
  for (const body of bodies) await client.producer().send({ topic: KEPT, body }, { queueIndex: 0 })
  for (let i = 0; i < 20; i++) await client.producer().send({ topic: 'orders', body: `${i}`, tag: 'TagA' })
  return { system, bodies }
}

/**
 * Checks that earlier messages are still stored and new ones are accepted, before and after a
 * restart.
 */
async function checkKept({ bodies, system }: Kept, credentials: object): Promise<void> {
  for (const isRestarted of [false, true]) {
    if (isRestarted) {
      await system.stopBroker()
      await system.startBroker()
    }
    const client = await system.client(credentials)
    const pulls = client.litePull({ group: 'checker', from: 'earliest', autoCommit: false })
    await pulls.assign((await pulls.queuesOf(KEPT)).slice(0, 1))
    const seen: string[] = []
    while (seen.length < bodies.length)
      seen.push(...(await pulls.pull({ waitMs: 5000 })).map(({ text }) => text))
    assert.deepEqual(seen.slice(0, bodies.length), bodies)
    const { status } = await client.producer().send({ topic: KEPT, body: 'after' }, { queueIndex: 1 })
    assert.equal(status, 'SEND_OK')
    await client.close()
  }
  assert.deepEqual(system.log.faults, [])
}

/**
 * The requests must pass the first checks: many succeed, and others are refused for different
 * reasons.
 */
function checkReach({ counts, done }: Responses, doneMin: number): void {
  const text = `${JSON.stringify([...counts])}, succeeded: ${[...done].sort((one, other) => one - other)}`
  assert.ok(done.size >= doneMin && counts.size >= 4, text)
}

describe('random requests to a running server', () => {
  it(`a broker responds to them and keeps working (seed ${seed})`, { timeout: 3_600_000 }, async (t) => {
    const { brokerCodes } = await supportedRequests()
    const kept = await start(t, {})
    const { system } = kept
    const address = system.brokerAddress
    checkReach(
      await fuzzServer({ system, address, codes: brokerCodes, seed, requests, probe: brokerProbe }),
      35,
    )
    await checkKept(kept, {})
  })

  it(`a broker with users responds to them and keeps working (seed ${seed})`, {
    timeout: 3_600_000,
  }, async (t) => {
    const { brokerCodes } = await supportedRequests()
    const kept = await start(t, withUsers)
    const { system } = kept
    const signer = new RequestSigner(root)
    const address = system.brokerAddress
    checkReach(
      await fuzzServer({ system, address, codes: brokerCodes, seed, requests, signer, probe: brokerProbe }),
      35,
    )
    await checkKept(kept, root)
  })

  it(`a NameServer responds to them (seed ${seed})`, { timeout: 3_600_000 }, async (t) => {
    const { namesrvCodes } = await supportedRequests()
    // a name that none of the random broker registrations uses
    const system = await TestSystem.start(t, { settings: { brokerName: 'broker-apart' } })
    const [host = '', port] = system.namesrv.split(':')
    const probe = { code: RequestCode.GET_BROKER_CLUSTER_INFO, extFields: {} }
    const address = { host, port: Number(port) }
    checkReach(await fuzzServer({ system, address, codes: namesrvCodes, seed, requests, probe }), 12)
  })
})
