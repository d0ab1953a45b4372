package interop;

import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

import java.util.List;
import java.util.Map;

/** Waits for the real Kafka, and gives it the permissions and quotas that the checks expect. */
public final class KafkaSetup {
    public static void main(String[] args) throws Exception {
        try (var ignored = new Admins()) {
            Admins.awaitBroker();
            Admins.admin().createAcls(List.of(readable(ResourceType.TOPIC), readable(ResourceType.GROUP))).all().get();
            var quotas = List.of(quota("quota-send", "producer_byte_rate"), quota("quota-fetch", "consumer_byte_rate"));
            Admins.admin().alterClientQuotas(quotas).all().get();
        }
    }

    private static AclBinding readable(ResourceType type) {
        return new AclBinding(
                new ResourcePattern(type, "readable", PatternType.LITERAL),
                new AccessControlEntry("User:reader", "*", AclOperation.READ, AclPermissionType.ALLOW));
    }

    private static ClientQuotaAlteration quota(String clientId, String limit) {
        var entity = new ClientQuotaEntity(Map.of(ClientQuotaEntity.CLIENT_ID, clientId));
        return new ClientQuotaAlteration(entity, List.of(new ClientQuotaAlteration.Op(limit, 32_768.0)));
    }

    private KafkaSetup() {}
}
