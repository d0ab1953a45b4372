/** The topic setting that decides whether a bucket gets the messages. */
export const REMOTE_STORAGE = 'remote.storage.enable'

/** Hidden setting that keeps a topic out of the bucket. From feature level 12, disabling remote storage adds it. */
export const LOCAL_MARK = 'ternmq.local'
