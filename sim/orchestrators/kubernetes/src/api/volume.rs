//! Pod volumes (core/v1).

use super::container::{ObjectFieldSelector, ResourceFieldSelector};
use super::pod::USERS;
use crate::fields::FieldHandling::{Ignored, Unsupported};
use crate::fields::{FieldHandling, types};

const WRITES: FieldHandling = Ignored("writes are not rejected");

types! {
    Volume {
        name: String,
        configMap: Option<ConfigMapVolumeSource>,
        secret: Option<SecretVolumeSource>,
        downwardAPI: Option<DownwardAPIVolumeSource>,
        projected: Option<ProjectedVolumeSource>,
        emptyDir: Option<EmptyDirVolumeSource>,
        persistentVolumeClaim: Option<PersistentVolumeClaimVolumeSource>,
        hostPath = Unsupported(
            "nodes have no file system: use a ConfigMap for files, an emptyDir or a claim for data"
        ),
        nfs: Option<NFSVolumeSource>,
        ephemeral = Unsupported("use an emptyDir, or a StatefulSet's volumeClaimTemplates"),
        csi = Unsupported("use a claim for data, a Secret for secrets"),
        .. "awsElasticBlockStore azureDisk azureFile cephfs cinder fc flexVolume flocker gcePersistentDisk",
           "gitRepo glusterfs image iscsi photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos",
           "vsphereVolume"
    }

    ConfigMapVolumeSource {
        name: String,
        optional: bool,
        items: Vec<KeyToPath>,
        defaultMode = USERS,
    }

    SecretVolumeSource {
        secretName: String,
        optional: bool,
        items: Vec<KeyToPath>,
        defaultMode = USERS,
    }

    KeyToPath {
        key: String,
        path: String,
        mode = USERS,
    }

    DownwardAPIVolumeSource {
        items: Vec<DownwardAPIVolumeFile>,
        defaultMode = USERS,
    }

    DownwardAPIVolumeFile {
        path: String,
        fieldRef: Option<ObjectFieldSelector>,
        resourceFieldRef: Option<ResourceFieldSelector>,
        mode = USERS,
    }

    ProjectedVolumeSource {
        sources: Vec<VolumeProjection>,
        defaultMode = USERS,
    }

    VolumeProjection {
        configMap: Option<KeyProjection>,
        secret: Option<KeyProjection>,
        downwardAPI: Option<DownwardAPIProjection>,
        serviceAccountToken: Option<ServiceAccountTokenProjection>,
        .. "clusterTrustBundle"
    }

    /// A ConfigMapProjection or a SecretProjection.
    KeyProjection {
        name: String,
        optional: bool,
        items: Vec<KeyToPath>,
    }

    ServiceAccountTokenProjection {
        path: String,
        audience = Ignored("every token is valid for the API server"),
        expirationSeconds = Ignored("tokens never expire"),
    }

    DownwardAPIProjection {
        items: Vec<DownwardAPIVolumeFile>,
    }

    EmptyDirVolumeSource {
        medium = Ignored("all volumes are equally fast"),
        sizeLimit = Ignored("a volume fills up only through a fault, except for /dev/shm of a real program"),
    }

    PersistentVolumeClaimVolumeSource {
        claimName: String,
        readOnly = WRITES,
    }

    NFSVolumeSource {
        server: String,
        path: String,
        readOnly = WRITES,
    }
}
