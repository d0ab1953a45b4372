import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from './host/simulated/virtual-clock.ts'
import { BULK_MS_MIN, SLICES_MS_PER_TURN, STEPS_PER_CLOCK_READ, WorkSlices } from './work-slices.ts'

interface Job {
  readonly steps: number
  readonly stepMs: number
  readonly weight?: number
}

/** Runs jobs at the same time. Returns, for each turn with work, the job of each step. */
async function turnsOf(jobs: readonly Job[]): Promise<number[][]> {
  const clock = new VirtualClock(0)
  const turns: number[][] = []
  let running = jobs.length
  const count = (): void => {
    turns.push([])
    if (running > 0) clock.endOfTurn(count)
  }
  count()
  const done = jobs.map(async ({ steps, stepMs, weight }, job) => {
    const slices = new WorkSlices(clock, 100)
    await slices.pause()
    for (let step = 0; step < steps; step++) {
      clock.pass(stepMs)
      turns.at(-1)?.push(job)
      if (slices.isDue(weight)) await slices.pause()
    }
    running--
  })
  await clock.settle()
  await Promise.all(done)
  return turns.filter((turn) => turn.length > 0)
}

/** Returns the times of a bulk job's slices, in turns whose other work takes these times. */
async function bulkSlicesMs(othersMs: readonly number[]): Promise<number[]> {
  const clock = new VirtualClock(0)
  const slices = new WorkSlices(clock, Number.POSITIVE_INFINITY, true)
  const lengthsMs: number[] = []
  const work = async (): Promise<void> => {
    await slices.pause()
    for (const otherMs of othersMs) {
      const beganMs = clock.monoMs()
      while (!slices.isDue(STEPS_PER_CLOCK_READ)) clock.pass(1 / 128)
      lengthsMs.push(clock.monoMs() - beganMs)
      clock.pass(otherMs)
      await slices.pause()
    }
  }
  await Promise.all([work(), clock.settle()])
  return lengthsMs
}

describe('WorkSlices', () => {
  it('ends a slice after its steps while no time passes', async () => {
    const lengths = async (job: Job): Promise<number[]> => (await turnsOf([job])).map((turn) => turn.length)
    assert.deepEqual(await lengths({ steps: 250, stepMs: 0 }), [100, 100, 50])
    assert.deepEqual(await lengths({ steps: 10, stepMs: 0, weight: 25 }), [4, 4, 2])
  })

  it('ends a slice when the time of the turn is used up', async () => {
    const turns = await turnsOf([{ steps: 200, stepMs: 0.25 }])
    assert.equal(turns.flat().length, 200)
    for (const turn of turns) assert.ok(turn.length <= SLICES_MS_PER_TURN / 0.25 + STEPS_PER_CLOCK_READ)
  })

  it('shares the time of a turn among all jobs, in rotation', async () => {
    const job = { steps: 8, stepMs: SLICES_MS_PER_TURN / 4, weight: STEPS_PER_CLOCK_READ }
    const turns = await turnsOf([job, job, job])
    assert.deepEqual(
      turns.map((turn) => turn.join('')),
      ['0000', '1111', '2222', '0000', '1111', '2222'],
    )
  })

  it('gives bulk work half of each turn, within limits', async () => {
    const lastMs = async (otherMs: number) => (await bulkSlicesMs(Array(20).fill(otherMs))).at(-1)
    assert.deepEqual(
      [await lastMs(0), await lastMs(1), await lastMs(50)],
      [BULK_MS_MIN, 1, SLICES_MS_PER_TURN],
    )
  })

  it('lengthens only one bulk slice after a single long turn', async () => {
    const factors = (await bulkSlicesMs([0, 100, 0, 0, 0])).map((ms) => ms / BULK_MS_MIN)
    assert.deepEqual(factors, [1, 1, 2, 1, 1])
  })
})
