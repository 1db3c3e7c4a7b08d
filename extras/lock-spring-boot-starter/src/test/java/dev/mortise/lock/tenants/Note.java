package dev.mortise.lock.tenants;

import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import org.hibernate.annotations.TenantId;

/** It is outside the packages that the other tests scan, because it makes each session need a tenant. */
@Entity
public class Note {
    @Id
    @GeneratedValue
    public Long id;

    @TenantId
    public String tenant;
}
