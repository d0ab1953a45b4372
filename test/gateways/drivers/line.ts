import { connectLine } from '../line-client.ts'
import { CLOSED, type Driver, Refused } from './driver.ts'

export const line: Driver = {
  protocol: 'line',
  codes: { noPermission: 'noPermission', deletedUser: 'noPermission', quota: 'busy' },
  creation: { request: 'LINE_CREATE', isChange: true },

  async connect(address, user) {
    const client = await connectLine(address)
    const ask = async (expected: string, ...request: string[]): Promise<string[]> => {
      const [first, ...words] = (await client.ask(...request)).split(' ')
      if (first !== expected) throw new Refused(words[0] ?? (first || CLOSED), words.join(' '))
      return words
    }
    if (user) await ask('welcome', 'login', user.accessKey, user.secretKey)
    return {
      createTopic: async (topic) => void (await ask('created', 'create', topic)),
      send: async (topic, text) => void (await ask('sent', 'send', topic, JSON.stringify(text))),
      async receive(group, topic) {
        const words = await ask('message', 'receive', group, topic)
        const ack = async () => void (await ask('acked', 'ack', group, ...words.slice(0, 3)))
        return { text: JSON.parse(words.slice(3).join(' ')), ack }
      },
      close: () => client.close(),
    }
  },
}
