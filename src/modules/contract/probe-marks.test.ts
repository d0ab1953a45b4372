import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Connection } from '../../base/host.ts'
import { PROBE_ID_BYTES } from '../../protocol/model/port-checks.ts'
import { ProbeDetectingConnection, ProbeMarks } from './probe-marks.ts'

const MARK = 'm'.repeat(PROBE_ID_BYTES)

/** Returns what the gateway receives, whether the connection ends, and the marks. */
function outcomeOf(chunks: readonly string[], isAnswered: boolean): [string, boolean, string] {
  let [received, hasEnded] = ['', false]
  const endpoint = { host: '127.0.0.1', port: 1 }
  const inner: Connection = {
    ...{ remote: endpoint, local: endpoint, bufferedBytes: 0, write: () => true },
    ...{ start() {}, pause() {}, resume() {}, destroy() {} },
    end() {
      hasEnded = true
    },
  }
  const marks = new ProbeMarks()
  const connection = new ProbeDetectingConnection(inner, Buffer.from('probe'), marks, { isAnswered })
  connection.start({
    ...{ drained() {}, closed() {} },
    data(chunk) {
      received += chunk
    },
  })
  for (const chunk of chunks) connection.data(Buffer.from(chunk))
  return [received, hasEnded, Buffer.from(marks.text, 'hex').toString()]
}

it('a probe ends its connection, unless the gateway responds to it', () => {
  assert.deepEqual(outcomeOf(['pro', `be${MARK}`], false), ['pro', true, MARK])
  assert.deepEqual(outcomeOf(['pro', `be${MARK}`], true), [`probe${MARK}`, false, MARK])
})

it('other bytes reach the gateway, also if a probe follows them', () => {
  assert.deepEqual(outcomeOf(['prose', `probe${MARK}`], false), [`proseprobe${MARK}`, false, ''])
})
