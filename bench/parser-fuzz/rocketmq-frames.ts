import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { MethodName } from '#ternmq/modules/rocketmq/grpc/methods.ts'
import {
  callFrames,
  opening,
  prefixOf,
  SETTINGS_ACK,
} from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { withFieldsChanged } from '../../test/fuzz/mutation.ts'
import { oneOf } from '../../test/gateways/drawn-frames.ts'
import { frameVectors, vectorLines } from '../../test/vectors/vectors.ts'
import { remotingFrame } from '../peer/remoting.ts'
import { type Corpus, lengthPrefixed, some } from './corpus.ts'

const FRAME_BYTES_MAX = 16_384

/** With this request, an operator may stop the service for all clients. */
const OMITTED: number = RequestCode.UPDATE_BROKER_CONFIG

const REQUESTS = frameVectors().filter(
  ({ frame, part, requestCode }) =>
    part === 'request' && frame.length < FRAME_BYTES_MAX && requestCode !== OMITTED,
)

const CALLS = ['go', 'java', 'node']
  .flatMap((client) => vectorLines(`grpc/grpc-${client}.jsonl`))
  .map(({ method, requests }) => ({
    method: method as MethodName,
    requests: (requests as string[]).map((text) => Buffer.from(text, 'base64')),
  }))

export const rocketmq: Corpus = {
  port: 'broker',
  frames: (random, change) =>
    some(random, 20, () => {
      const { body, decoded, frame } = oneOf(random, REQUESTS)
      if (randomBelow(random, 2) === 0) return frame
      const { code, flag, language, opaque, version } = decoded
      const extFields = withFieldsChanged(random, decoded.extFields ?? {})
      return remotingFrame({ code, flag, language, opaque, version, extFields }, change(body))
    }),
  reframed: lengthPrefixed,
}

export const grpc: Corpus = {
  port: 'grpc',
  frames: (random, change) => [
    opening(),
    SETTINGS_ACK,
    ...some(random, 20, (index) => {
      const { method, requests } = oneOf(random, CALLS)
      const parts = requests.map(change).flatMap((request) => [prefixOf(request.length), request])
      return callFrames(2 * index + 1, method, Buffer.concat(parts))
    }),
  ],
  /** Changes the first HTTP/2 frame, which for a call has its headers. */
  reframed(frames, change) {
    const end = 9 + frames.readUIntBE(0, 3)
    if (end > frames.length) return change(frames)
    const payload = change(frames.subarray(9, end))
    const changed = Buffer.concat([frames.subarray(0, 9), payload, frames.subarray(end)])
    changed.writeUIntBE(payload.length, 0, 3)
    return changed
  },
}
