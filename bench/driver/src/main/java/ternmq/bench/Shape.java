package ternmq.bench;

/** Topics with their queues and consumer groups, and the rate of sends to all of them together. */
record Shape(int topics, int queues, int groups, int sizeBytes, int ratePerS) { }
