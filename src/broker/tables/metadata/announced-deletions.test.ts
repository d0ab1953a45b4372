import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import { prettyFastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import { AnnouncedDeletions } from './announced-deletions.ts'

describe('announced deletions', () => {
  it('reach a copy by their changes, which it does not report again', () => {
    const [table, copy] = [new AnnouncedDeletions(), new AnnouncedDeletions()]
    const lines: string[] = []
    table.onChange = (text) => lines.push(text)
    copy.onChange = () => assert.fail()
    table.add(['orders', '-odd', '%RETRY%g+orders'])
    table.delete('orders')
    table.delete('never announced')
    assert.equal(lines.length, 4)
    for (const line of lines) copy.replay(line)
    for (const { all } of [table, copy]) assert.deepEqual([...all.keys()], ['-odd', '%RETRY%g+orders'])
  })

  it('replace those of a copy by their content', () => {
    const [table, copy] = [new AnnouncedDeletions(), new AnnouncedDeletions()]
    table.add(['orders'])
    copy.add(['not committed'])
    runToEnd(copy.prepare(prettyFastJsonBytes(table.content())))()
    assert.deepEqual([...copy.all.keys()], ['orders'])
  })
})
