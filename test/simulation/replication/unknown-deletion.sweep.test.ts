import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { bodiesOn, brokerOn, SortedReplicas } from '../raft/sorted-replicas.ts'

/** The first master deletes a topic while its slave is down, and fails. The slave takes over. */
async function afterFailover(isSorted: boolean, topic = 'orders'): Promise<SortedReplicas> {
  const site = new SortedReplicas('pair')
  const { first, machines, second } = site
  await site.start(machines)
  await site.fill()
  if (isSorted) assert((await site.sort()) > 0)
  await site.expectComplete()
  second.retire()
  if (topic !== 'orders') await site.command(`topic create ${topic}`)
  await site.command(`topic delete ${topic} --yes`)
  if (isSorted) {
    await site.outwait()
    await site.sort([first])
    assert.equal(brokerOn(first).store.segments.bytes, 0)
  }
  await failOver(site)
  return site
}

async function failOver(site: SortedReplicas): Promise<void> {
  const { clock, first, second } = site
  first.retire()
  first.configure({ brokerRole: 'SLAVE', brokerId: '2' })
  second.start()
  await clock.advance(5000)
  await promote(site, second)
}

/** Sends to a topic that is never deleted, so that the logs get further files. */
function pad(site: SortedReplicas): Promise<void> {
  return site.asClient(async (client) => {
    const producer = client.producer()
    for (let count = 0; count < 40; count++) await producer.send({ topic: 'other', body: 'o'.repeat(3000) })
  })
}

/** A pair whose messages so far are older than the retention of its logs. */
async function oldPair(settings: Record<string, string>, prepare?: (site: SortedReplicas) => Promise<void>) {
  const site = new SortedReplicas('pair')
  const { clock, machines } = site
  for (const machine of machines) machine.configure({ fileReservedTime: '72', ...settings })
  await site.start(machines)
  await site.fill()
  await prepare?.(site)
  await pad(site)
  await clock.advance(3000)
  clock.pass(100 * 3_600_000)
  await clock.advance(5000)
  await site.untilInSync(machines)
  await pad(site)
  await clock.advance(1000)
  return site
}

/** The first master deletes `orders` and fails. It rejoins the successor, which never got that, and replaces it. */
async function deleteAndFailBack(site: SortedReplicas): Promise<void> {
  const { clock, first, second } = site
  second.retire()
  await site.command('topic delete orders --yes')
  await failOver(site)
  await site.sort([second])
  await clock.advance(15_000)
  const { deletions, expiredEnd } = brokerOn(second).store
  assert(expiredEnd > 0 && !deletions.all.has('orders'))
  first.start()
  await clock.advance(20_000)
  await promote(site, first)
  await clock.advance(10_000)
}

/** @returns its offset */
async function sendOrder(site: SortedReplicas): Promise<number> {
  let offset = -1
  await site.asClient(async (client) => {
    offset = (await client.producer().send({ topic: 'orders', body: 'last' })).queueOffset
  })
  return offset
}

async function promote(site: SortedReplicas, machine: SortedReplicas['first']): Promise<void> {
  const { error, exitCode } = await site.changeRole(machine, 'promote --force')
  assert.equal(exitCode, 0, error)
}

describe('a former master whose successor never got a deletion', () => {
  for (const [name, { isKilled, isSorted }] of Object.entries({
    'from its log': { isKilled: false, isSorted: false },
    'after a kill, with messages that it has copied since': { isKilled: true, isSorted: false },
    'from its master, if it has freed their segments': { isKilled: false, isSorted: true },
  }))
    it(`gets the messages back ${name}`, async () => {
      const site = await afterFailover(isSorted)
      const { clock, first } = site
      if (isKilled) await site.fill()
      first.start()
      if (isKilled) {
        const hasCopied = () => first.system?.broker?.store.damage.undeleted.length && bodiesOn(first)?.length
        assert(await clock.advanceUntil(() => Boolean(hasCopied()), 30_000))
        assert.match(brokerOn(first).store.damage.problem ?? '', /lacks the queues of orders/)
        first.crash('kill')
      }
      await clock.advance(10_000)
      await site.expectComplete()
      await promote(site, first)
      await site.fill()
      await site.expectComplete()
      assert.equal(brokerOn(first).store.recovery?.wereQueuesRebuilt, false)
    })

  it('rebuilds nothing if its successor never got the topic either', async () => {
    const site = await afterFailover(false, 'brief')
    site.first.start()
    await site.clock.advance(10_000)
    await site.expectComplete()
    const { deletions, recovery } = brokerOn(site.first).store
    assert.deepEqual([deletions.all.get('brief'), recovery?.wereQueuesRebuilt], [0, false])
  })

  it('does not start again while it cannot give up its mark', async () => {
    const site = await afterFailover(false)
    const { clock, first } = site
    first.start()
    await clock.advanceUntil(() => first.system?.broker !== undefined, 10_000)
    const broker = brokerOn(first)
    const passes = first.disk.fail(
      ({ kind, path }) => kind === 'write' && path.endsWith('ternmq/queues'),
      'ENOSPC',
    )
    await clock.advance(10_000)
    assert(brokerOn(first) === broker)
    passes()
    await site.expectComplete()
  })

  it('gets back the messages that a topic keeps longer than the log', async () => {
    const site = await oldPair({}, async ({ first }) => {
      brokerOn(first).policies.set('orders', new Map([['retention.ms', '-1']]))
    })
    await site.sort()
    await site.sort()
    await deleteAndFailBack(site)
    assert.equal(await sendOrder(site), 10)
    await site.sort()
    await site.expectComplete(site.machines, [...site.sent, 'last'])
  })

  for (const freeDeletedTopics of ['true', 'false'])
    it(`continues a queue whose messages have expired, with freeDeletedTopics=${freeDeletedTopics}`, async () => {
      const site = await oldPair({ freeDeletedTopics })
      await site.sort()
      await site.sort()
      await deleteAndFailBack(site)
      assert.equal(await sendOrder(site), 10)
      await site.sort()
      await site.expectComplete(site.machines, ['last'])
    })

  it('keeps an earlier deletion of the same name that its successor has forgotten', async () => {
    const site = await oldPair({ freeDeletedTopics: 'false' }, async (each) => {
      await each.command('topic delete orders --yes')
      await each.command('topic create orders --queues 1')
    })
    // its log must still have the deleted messages when it rejoins
    site.first.configure({ fileReservedTime: '1000' })
    await deleteAndFailBack(site)
    assert.equal(brokerOn(site.first).store.log.minOffset, 0)
    await site.expectComplete(site.machines, [])
    assert.equal(await sendOrder(site), 0)
  })
})
