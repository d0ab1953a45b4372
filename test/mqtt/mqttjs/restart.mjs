import { numbers, PERSISTENT, RETAIN } from './scene.mjs'
import { leaveIncomplete, leaveUnacknowledged, leaveUnreleased } from './sessions.mjs'

export const restartChecks = {
  async 'kill-9'(s) {
    const resumes = [await leaveUnacknowledged(s), await leaveUnreleased(s), await leaveIncomplete(s)]
    const offline = await s.subscriber(['backlog', 'removed'], PERSISTENT)
    await offline.unsubscribe('removed')
    await offline.end()
    await s.publish('state/a', ['old', 'new'], RETAIN)
    await s.publish('state/b', ['deleted', ''], RETAIN)
    await s.publish('backlog', numbers(100))

    await s.broker.killAndStart()
    await s.publish('removed', 'unwanted')
    await s.publish('backlog', 'after')
    await (await s.connect(PERSISTENT)).gets([...numbers(100), 'after'])
    await (await s.subscriber('state/#')).gets(['new'])
    for (const resume of resumes) await resume()
  },
}
