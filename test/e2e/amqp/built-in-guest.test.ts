import { describe, it } from 'node:test'
import { amqpSite } from '../amqp-site.ts'

describe('the built-in guest', () => {
  it('keeps its password when a script writes back what the management API has shown', async (t) => {
    const { api } = await amqpSite(t)
    const user = await api.expect<object>(200, 'guest GET users/guest')
    await api.expect(204, 'guest PUT users/guest', { ...user, tags: ['administrator', 'impersonator'] })
    await api.expect(200, 'guest GET whoami')
  })
})
