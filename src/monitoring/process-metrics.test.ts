import assert from 'node:assert/strict'
import { it } from 'node:test'
import { errnoError } from '../base/host/errno-error.ts'
import { metricsPage } from './test-kit/whole-page.ts'

it('the resident memory has no sample while no file can be opened', async (t) => {
  const sample = /^process_resident_memory_bytes /m
  assert.match((await metricsPage(undefined)).text, sample)
  t.mock.method(process.memoryUsage, 'rss', () => {
    throw errnoError('EMFILE', 'open', 'stat')
  })
  assert.doesNotMatch((await metricsPage(undefined)).text, sample)
})
