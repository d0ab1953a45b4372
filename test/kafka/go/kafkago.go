package main

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/scram"
)

func kafkaGoClient(user, password string) *kafka.Client {
	mechanism := must(scram.Mechanism(scram.SHA256, user, password))
	return &kafka.Client{Addr: kafka.TCP(guarded), Transport: &kafka.Transport{SASL: mechanism}}
}

// The broker gets only a hash of the password. The user may do what its ACL allows, and no more.
func kafkaGoUser(ctx context.Context, name string) {
	admin, salt := kafkaGoClient("operator", "operator-secret"), []byte("salt of this user")
	succeed(must(admin.AlterUserScramCredentials(ctx, &kafka.AlterUserScramCredentialsRequest{
		Upsertions: []kafka.UserScramCredentialsUpsertion{{
			Name: name, Mechanism: kafka.ScramMechanismSha256, Iterations: 8192, Salt: salt,
			SaltedPassword: must(pbkdf2.Key(sha256.New, "own-secret", salt, 8192, sha256.Size)),
		}},
	})).Results[0].Error)
	succeed(must(admin.CreateACLs(ctx, &kafka.CreateACLsRequest{ACLs: []kafka.ACLEntry{{
		Principal: "User:" + name, Host: "*", PermissionType: kafka.ACLPermissionTypeAllow, Operation: kafka.ACLOperationTypeAll,
		ResourceType: kafka.ResourceTypeTopic, ResourcePatternType: kafka.PatternTypeLiteral, ResourceName: name,
	}}})).Errors[0])
	create := func(topic string) error {
		response, err := kafkaGoClient(name, "own-secret").CreateTopics(ctx, &kafka.CreateTopicsRequest{
			Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}},
		})
		if err != nil {
			return err
		}
		return response.Errors[topic]
	}
	eventually(ctx, func() { succeed(create(name)) })
	fail(create(name+"-2"), kafka.TopicAuthorizationFailed)
	_, err := kafkaGoClient(name, "wrong").Metadata(ctx, &kafka.MetadataRequest{})
	fail(err, kafka.SASLAuthenticationFailed)
	described := must(admin.DescribeUserScramCredentials(ctx, &kafka.DescribeUserScramCredentialsRequest{
		Users: []kafka.UserScramCredentialsUser{{Name: name}},
	}))
	equal("credentials", described.Results[0].CredentialInfos,
		[]kafka.DescribeUserScramCredentialsCredentialInfo{{Mechanism: kafka.ScramMechanismSha256, Iterations: 8192}})
}

func kafkaGoQuotas(ctx context.Context, name string) {
	admin := kafkaGoClient("operator", "operator-secret")
	succeed(must(admin.AlterClientQuotas(ctx, &kafka.AlterClientQuotasRequest{Entries: []kafka.AlterClientQuotaEntry{{
		Entities: []kafka.AlterClientQuotaEntity{{EntityType: "user", EntityName: name}},
		Ops:      []kafka.AlterClientQuotaOps{{Key: "producer_byte_rate", Value: 500_000}},
	}}})).Entries[0].Error)
	eventually(ctx, func() {
		described := must(admin.DescribeClientQuotas(ctx, &kafka.DescribeClientQuotasRequest{
			Components: []kafka.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: name}},
		}))
		equal("quotas", described.Entries[0].Values, []kafka.DescribeClientQuotasValue{{Key: "producer_byte_rate", Value: 500_000}})
	})
}

func kafkaGoLeaders(ctx context.Context, name string) {
	createTopic(name, 1)
	admin := &kafka.Client{Addr: kafka.TCP(plain)}
	elected := must(admin.ElectLeaders(ctx, &kafka.ElectLeadersRequest{Topic: name, Partitions: []int{0}, Timeout: checkLimit}))
	fail(elected.PartitionResults[0].Error, kafka.ElectionNotNeeded)
	moved := must(admin.AlterPartitionReassignments(ctx, &kafka.AlterPartitionReassignmentsRequest{
		Topic: name, Assignments: []kafka.AlterPartitionReassignmentsRequestAssignment{{BrokerIDs: []int{99}}}, Timeout: checkLimit,
	}))
	fail(moved.PartitionResults[0].Error, kafka.InvalidReplicaAssignment)
}
