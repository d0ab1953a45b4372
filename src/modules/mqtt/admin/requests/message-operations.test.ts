import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Request } from '../../../../protocol/frame/request.ts'
import { DEMAND_SHIFT, ROUTED } from '../../../amqp/model/types/outcome.ts'
import { PERMIT_ALL } from '../../model/types/permit.ts'
import { SessionsFixture } from '../../test-kit/test-sessions.ts'
import { messageOperations } from './message-operations.ts'
import type { SessionAdminRequest } from './session-admin-request.ts'

describe('the publish of a tool', () => {
  it('fails without the copies that its topic demands', async () => {
    const test = new SessionsFixture()
    const { bridge = assert.fail() } = test.sessions
    bridge.onPublish = () => ROUTED | (test.engine.demand(2, false) << DEMAND_SHIFT)
    const request: Partial<Request> = {
      body: Buffer.from('m'),
      boolean: () => false,
      optionalInteger: (_, fallback) => fallback,
      optionalText: (field) => (field === 'topicName' ? 'a' : undefined),
    }
    const caller: Partial<SessionAdminRequest['caller']> = { admitSend: () => undefined }
    const adminRequest = {
      broker: test.test.broker,
      caller,
      sender: { clientId: '', user: '', address: '', permit: PERMIT_ALL },
      requireMqttPort: (): void => undefined,
    } as SessionAdminRequest
    const publish = async (): Promise<object> =>
      messageOperations.TERN_PUBLISH_TO_SESSIONS(request as Request, adminRequest)
    await Promise.all([assert.rejects(publish, /not confirmed/), test.pass(10_000)])
  })
})
