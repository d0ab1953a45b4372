// Runs the scene until Ctrl+C: node dist/test/browser/scene-main.js [--large]
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { startScene } from './scene.ts'

const { values } = parseArgs({ options: { large: { type: 'boolean', default: false } } })
const interrupted = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
const { namesrv, otherUrl, secret, stop, url, user } = await startScene({
  size: values.large ? 'large' : 'small',
})
process.stdout.write(`dashboard  ${url} (broker-b: ${otherUrl})
login      ${user} / ${secret}
commands   export NAMESRV_ADDR=${namesrv} TERNMQ_ACCESS_KEY=${user} TERNMQ_SECRET_KEY=${secret}
Ready after ${process.uptime().toFixed(1)} s. Ctrl+C stops process ${process.pid}.
`)
await interrupted
await stop()
