// ActiveMQ's scheduler, through STOMP.
import assert from 'node:assert/strict'
import { eventually } from '#ternmq/test/harness/eventually.ts'

const SCHEDULER = '/topic/ActiveMQ.Scheduler.Management'
const HOUR_MS = 3_600_000

function request(client, AMQ_SCHEDULER_ACTION, headers) {
  return client.post(SCHEDULER, '', { AMQ_SCHEDULER_ACTION, ...headers })
}

/** The jobs have these bodies. Returns them by body. */
async function expectJobs(scene, bodies, range) {
  const [client, list] = [await scene.connect(), '/queue/jobs']
  await client.subscribe(list)
  await request(client, 'BROWSE', { 'reply-to': list, ...range })
  await client.post(list, 'end')
  const jobs = await client.next(bodies.length)
  await client.expect('end')
  await client.ask('DISCONNECT')
  assert.deepEqual(jobs.map(({ body }) => body).sort(), bodies)
  return Object.fromEntries(jobs.map((job) => [job.body, job]))
}

/** One check, because all jobs of a broker are in one list. */
export const scheduleChecks = {
  async cancellations(scene) {
    const { broker, client, queue } = scene
    const delays = { cancelled: 6000, kept: 6100, hour: HOUR_MS, day: 24 * HOUR_MS, month: 720 * HOUR_MS }
    for (const [body, AMQ_SCHEDULED_DELAY] of Object.entries(delays))
      await client.post(queue, body, { AMQ_SCHEDULED_DELAY, persistent: true, note: body })
    const { cancelled, hour, kept } = await expectJobs(scene, Object.keys(delays).sort())
    await request(client, 'REMOVE', { scheduledJobId: cancelled.scheduledJobId })
    await request(client, 'REMOVE', { scheduledJobId: 'unknown' })
    assert.deepEqual(
      [hour['original-destination'], hour.AMQ_SCHEDULED_DELAY, hour.note],
      [queue, String(HOUR_MS), 'hour'],
    )
    const range = { ACTION_START_TIME: Date.now() + 2 * HOUR_MS, ACTION_END_TIME: Date.now() + 48 * HOUR_MS }
    await expectJobs(scene, ['day'], range)
    await request(client, 'REMOVEALL', range)

    await broker.killAndStart()
    let later
    await eventually(async () => {
      later = await scene.connect()
      return true
    })
    await later.subscribe(queue)
    assert.equal((await later.expect('kept')).scheduledJobId, kept.scheduledJobId)
    const jobs = await expectJobs(scene, ['hour', 'month'])
    assert.equal(jobs.hour.scheduledJobId, hour.scheduledJobId)
    await request(later, 'REMOVEALL')
    await expectJobs(scene, [])
    await later.post(queue, 'end')
    await later.expect('end')
  },
}
