// Creates a store with offline sessions, in a fraction of the time that real sockets need.
import { connect, cpuUsOf, deviceCount, system } from './simulated-broker.ts'

await cpuUsOf(deviceCount, async (index) => (await connect(index)).leave())
await system.close()
process.exit()
