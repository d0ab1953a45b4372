import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCrashCycles } from './crash-cycles.ts'
import { featureTable } from './features/feature-tally.ts'
import { summaryText } from './ledger.ts'
import { runRetentionKills } from './retention-kills.ts'

describe('a broker that is killed under load', () => {
  for (const flush of ['async', 'sync'] as const) {
    it(`keeps all acknowledged messages, ${flush} flush (more cycles: npm run test:crash)`, async (t) => {
      const { ledger, isClean, findings } = await runCrashCycles({ flush, cycles: 3 })
      t.diagnostic(summaryText(ledger.summary))
      assert.deepEqual(findings, [])
      assert(isClean, summaryText(ledger.summary))
    })
  }

  it('keeps what retention keeps while it sorts and compacts (more cycles: npm run test:crash -- --retention)', async (t) => {
    t.diagnostic(await runRetentionKills(t, { cycles: 3 }))
  })

  it('keeps the guarantees of all features (more cycles: npm run test:crash -- --features)', async (t) => {
    const { tallies, isClean, findings } = await runCrashCycles({
      flush: 'async',
      cycles: 3,
      hasFeatures: true,
    })
    t.diagnostic(featureTable(tallies))
    assert.deepEqual(findings, [])
    assert(isClean, featureTable(tallies))
  })
})
