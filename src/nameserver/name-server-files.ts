import type { StoreFile } from '../base/store-file.ts'
import { KV_FILE } from './kv-config.ts'
import { NAMESRV_SETTINGS_FILE } from './name-server.ts'
import { KEPT_QUEUES_FILE } from './routes/kept-queues-file.ts'

/** All files that a NameServer stores. */
export const nameServerFiles: readonly StoreFile[] = [KEPT_QUEUES_FILE, KV_FILE, NAMESRV_SETTINGS_FILE]
