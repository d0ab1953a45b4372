import assert from 'node:assert/strict'
import { it } from 'node:test'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { NamedGroups } from './named-groups.ts'

it('commands count and drop what is pending, and the next leader delivers none of it', async () => {
  const site = new NamedGroups()
  const [first, ...others] = await site.begin()
  const broker = first.system?.broker ?? assert.fail()
  const run = async (words: string): Promise<string> => {
    const { error, exitCode, out } = await site.run(words)
    assert.equal(exitCode, 0, error)
    return out + error
  }
  const sendDelayed = async (topic: string, body: string): Promise<void> => {
    for (const delay of ['--delay-seconds 30', '--delay-level 4'])
      await run(`message send ${topic} ${body} ${delay}`)
  }

  const physicalOffset = broker.store.queues.existing('orders', 0)?.lastRecordAt ?? assert.fail()
  for (const group of ['skips', 'goes', 'stays']) {
    const request = { group, physicalOffset, delayLevel: 4, reconsumeTimesMax: 16, isUnitMode: false }
    await site.clock.advanceUntilSettled(broker.feature(rocketmqModel).retry.sendBack(request), 5000)
  }
  const codes = new Set<number>()
  site.cli.onRequest = ({ code }) => void codes.add(code)
  assert.match(await run('offset skip skips orders --yes'), /Not skipped: 1 retry\. Add --retries/)
  assert.deepEqual(
    [codes.has(RequestCode.TERN_COUNT_PENDING), codes.has(RequestCode.TERN_SKIP_RETRIES)],
    [true, false],
  )
  assert.match(await run('offset skip skips orders --retries --yes'), /Skipped with --retries: 1 retry\./)
  assert.doesNotMatch(await run('offset skip skips orders --yes'), /retr/)
  site.cli.isTerminal = true
  site.cli.typed = 'goes'
  await run('group delete goes')
  assert.match(site.cli.question, /Pending in all: 1 retry\./)

  await sendDelayed('again', 'old')
  await site.clock.advance(1000)
  site.cli.typed = 'again'
  await run('topic delete again')
  assert.match(site.cli.question, /Lost: 0 messages\. Pending: 2 delayed messages\./)
  await sendDelayed('again', 'new')

  first.retire()
  await site.clock.advance(35_000)
  for (const { system } of others) {
    const bodies = ['again', '%RETRY%skips', '%RETRY%goes', '%RETRY%stays'].map((topic) =>
      storedMessages(system?.broker ?? assert.fail(), topic).map(({ body }) => String(body)),
    )
    assert.deepEqual(bodies, [['new', 'new'], [], [], ['first']])
  }
})
