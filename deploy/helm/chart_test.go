package helm

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
)

// TestLint is `helm lint --strict` with each values file.
func TestLint(t *testing.T) {
	files, _ := filepath.Glob("[tv]*/*.yaml")
	if len(files) < 4 {
		t.Fatalf("found only the values files %v", files)
	}
	version, err := common.ParseKubeVersion("1.37.0")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		result := lint.RunAll(chartDir, readValues(t, name), "default", lint.WithKubeVersion(version))
		for _, message := range result.Messages {
			if message.Severity >= support.WarningSev {
				t.Errorf("%s: %v", name, message)
			}
		}
	}
}

// renderWith renders the chart with an image and the given values, which are the body of a YAML flow mapping.
func renderWith(t *testing.T, release, values string) (map[string]string, error) {
	t.Helper()
	image := parseValues(t, "image: {repository: belfry}")
	return render(release, loader.MergeMaps(image, parseValues(t, "{"+values+"}")))
}

func TestValuesChooseObjects(t *testing.T) {
	for values, want := range map[string]string{
		"":                      "disruption network service-http service statefulset",
		"backend: {type: etcd}": "deployment disruption network service",
		"jobs: {existingConfigMap: a}, podDisruptionBudget: {enabled: false}": "network service-http service statefulset",
		"jobs: {content: 'jobs: []'}, " + monitored:                           "disruption jobs monitor-network monitor network service-http service statefulset",
		monitored + ", networkPolicy: {enabled: false}":                       "disruption monitor service-http service statefulset",
	} {
		manifests, err := renderWith(t, "belfry", values)
		templates := strings.Join(slices.Sorted(maps.Keys(manifests)), " ")
		if err != nil || strings.ReplaceAll(templates, ".yaml", "") != want {
			t.Errorf("{%s} renders %s, %v; want %s", values, templates, err, want)
		}
	}
}

// monitored holds the values that turn on the ServiceMonitor.
const monitored = "serviceMonitor: {enabled: true}, existingSecret: {readTokenKey: read}"

func TestValidValues(t *testing.T) {
	longest := strings.Repeat("a", 52)
	for _, c := range []struct{ release, values, want string }{
		{"prod", "", "raft://prod-belfry-0.prod-belfry.$(RAFT_NAMESPACE).svc:7000,"},
		{"belfry-eu", "", `secretName: "belfry-eu"`},
		{"1st", "fullnameOverride: " + longest, "advertise=$(POD_NAME)." + longest + ".$(RAFT_NAMESPACE).svc:7000"},
		{"belfry", "extraEnv: [{name: POD_NAMESPACE, value: a}]", "name: POD_NAMESPACE"},
		{"belfry", "existingSecret: {raftSecondKey: next}", `{key: "next", path: second-secret}`},
		{"belfry", monitored, `authorization: {credentials: {name: "belfry", key: "read"}}`},
		{"belfry", "raft: {memoryQuota: 1.5GiB}", "memory_quota=1.5GiB&"},
		{"belfry", "existingSecret: {raftKey: next, raftSecondKey: ''}", `{key: "next", path: secret}`},
		{"belfry", "networkPolicy: {raftFrom: [{namespaceSelector: {}}]}", "- namespaceSelector: {}\n      ports: [{port: raft}]"},
		{"belfry", "image: {repository: 'belfry@sha256:abc'}", `image: "belfry@sha256:abc"`},
		{"belfry", "drainSeconds: 1000000", "--drain=1000000s"},
		{"belfry", "drainSeconds: 1000000", "terminationGracePeriodSeconds: 1000030"},
		{"belfry", "resources: null, podLabels: null, extraArgs: null", "kind: StatefulSet"},
		{"belfry", "backend: {type: etcd, url: 'etcds://a:2379,b:2379'}", `value: "etcds://a:2379,b:2379"`},
		{"belfry", "backend: {type: redis, url: 'rediss+sentinel://me@a:26379/0?password_file=/a'}, replicas: 0", "replicas: 0"},
		{"belfry", "archive: {location: 's3://logs', credentials: metadata}", "{name: BELFRY_ARCHIVE_CREDENTIALS, value: metadata}"},
		{"belfry", "archive: {location: 's3://logs'}, existingSecret: {name: all}", `{name: "all", key: "archive-secret-key"}`},
		{"belfry", "existingSecret: {tokenKey: ''}, extraArgs: [--http-guarded], networkPolicy: {httpFrom: [{podSelector: {matchLabels: {app: sso}}}]}", "app: sso"},
		{"belfry", "extraArgs: [--http-hosts=a.example]", "/healthz, port: http, httpHeaders: [{name: Host, value: localhost}]}, periodSeconds: 2,"},
		{"belfry", "extraArgs: [-http-hosts, a.example]", "/healthz, port: http, httpHeaders: [{name: Host, value: localhost}]}, periodSeconds: 10,"},
		{"belfry", "extraArgs: [--http-hosts, a.example]", "/readyz, port: http, httpHeaders: [{name: Host, value: localhost}]}"},
		{"belfry", "extraArgs: [--queues, archive, --archive-spool=/tmp]", `- "archive"`},
	} {
		manifests, err := renderWith(t, c.release, c.values)
		all := strings.Join(slices.Collect(maps.Values(manifests)), "")
		if err != nil || !strings.Contains(all, c.want) {
			t.Errorf("{%s} does not render %q: %v\n%s", c.values, c.want, err, all)
		}
	}
}

func TestOmittedFields(t *testing.T) {
	for _, c := range []struct{ values, template, field string }{
		{"backend: {type: redis}, replicas: null", "deployment.yaml", "replicas:"},
		{"backend: {type: redis}", "deployment.yaml", "fsGroup|runAsUser|runAsGroup"},
		{"raft: {omitFSGroup: true}", "statefulset.yaml", "fsGroup|runAsUser|runAsGroup"},
		{"", "service-http.yaml", "publishNotReadyAddresses|clusterIP"},
		{"", "service-http.yaml", "\n +app:"}, // the label that the ServiceMonitor selects
	} {
		manifests, err := renderWith(t, "belfry", c.values)
		if text := manifests[c.template]; err != nil || text == "" || regexp.MustCompile(c.field).MatchString(text) {
			t.Errorf("{%s} must render %s without %q: %v\n%s", c.values, c.template, c.field, err, text)
		}
	}
}

// After helm upgrade --reuse-values, the values that the installed chart lacked have no defaults.
func TestLaterValuesAreOptional(t *testing.T) {
	want, _ := renderWith(t, "belfry", "")
	got, err := renderWith(t, "belfry", "raft: {omitFSGroup: null}, existingSecret: {raftSecondKey: null}, networkPolicy: {raftFrom: null}")
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the manifests differ from the default ones: %v\n%v", err, got)
	}
}

// With podManagementPolicy Parallel, Kubernetes does not check the other pods before it stops one.
func TestNotesAskToCheckTheMembersBeforeARollout(t *testing.T) {
	for values, want := range map[string]bool{"backend: {type: raft}": true, "backend: {type: redis}": false} {
		files, err := renderFiles("belfry", parseValues(t, "{image: {repository: belfry}, "+values+"}"))
		if notes := files["belfry/templates/NOTES.txt"]; err != nil || strings.Contains(notes, "belfry raft members") != want {
			t.Errorf("{%s} renders the notes %q, %v", values, notes, err)
		}
	}
}

func TestNoPeersCloseTheHTTPPort(t *testing.T) {
	manifests, err := renderWith(t, "belfry", "networkPolicy: {httpFrom: []}")
	policy := manifests["network.yaml"]
	if err != nil || !strings.Contains(policy, "port: raft") || strings.Contains(policy, "port: http") {
		t.Errorf("%v\n%s", err, policy)
	}
}

func TestInvalidValues(t *testing.T) {
	for _, c := range []struct{ values, cause, remedy string }{
		{"image: {repository: ''}", "image.repository is empty", "build the Dockerfile"},
		{"image: {repository: 'belfry:v1', tag: v2}", "already has a tag", "leave image.tag empty"},
		{"image: {tag: 1.10}", "/image/tag", "want string"},
		{"replicaCount: 3", "replicaCount", "not allowed"},
		{"archive: {existingSecret: {title: a}}", "title", "not allowed"},
		{"fullnameOverride: " + strings.Repeat("a", 53), "cannot name the objects", "at most 52"},
		{"fullnameOverride: a.b", "cannot name the objects", "set fullnameOverride"},
		{"podLabels: {app: a}", "podLabels sets", "remove the label"},
		{"backend: {type: memory}", "/backend/type", "'raft', 'redis', 'etcd'"},
		{"backend: {url: 'redis://a'}", "backend.url is set", "set backend.type"},
		{"backend: {type: etcd, url: 'redis://a'}", "does not match", "etcd://"},
		{"backend: {type: redis, url: 'redis://:hunter2@a'}", "has a password", "existingSecret.backendKey"},
		{"backend: {type: redis, url: 'redis+sentinel://a?sentinel_password=hunter2'}", "has a password", "existingSecret.backendKey"},
		{"replicas: null", "lose the quorum", "Deployment of Raft clients"},
		{"backend: {type: etcd}, existingSecret: {raftSecondKey: a}", "only to Raft", "remove them"},
		{"replicas: 2", "replicas is 2", "at least 3"},
		{"replicas: 4, podDisruptionBudget: {maxUnavailable: 2}", "quorum of 4", "at most 1"},
		{"replicas: 7, podDisruptionBudget: {maxUnavailable: 3}", "quorum of 7", "at most 2"},
		{"jobs: {content: 'jobs: []', existingConfigMap: a}", "both set", "remove one"},
		{"jobs: {content: jobs.yaml}", "looks like a file name", "--set-file"},
		{"jobs: {prune: true}", "requires a job file", "set jobs.content"},
		{"archive: {maxAge: 1d}", "no location", "set archive.location"},
		{"archive: {location: 's3://key:hunter2@logs'}", "has credentials", "archive.existingSecret"},
		{"archive: {location: 's3://'}", "neither a bucket", "s3://BUCKET"},
		{"archive: {location: /mnt/ab}, extraVolumeMounts: [{name: a, mountPath: /mnt/a}]", "neither a bucket", "extraVolumeMounts"},
		{"extraArgs: [--drain=1m]", "extraArgs has --drain", "set drainSeconds"},
		{"extraArgs: [-http, ':1']", "extraArgs has --http", "port 8080"},
		{"extraEnv: [{name: BELFRY_BACKEND, value: a}]", "extraEnv sets BELFRY_BACKEND", "use the values backend"},
		{"extraArgs: [--http-guarded]", "shared token", "existingSecret.tokenKey"},
		{"existingSecret: {tokenKey: ''}, extraArgs: [--http-guarded]", "bypass the proxy", "networkPolicy.httpFrom"},
		{"existingSecret: {tokenKey: ''}, extraArgs: [--http-guarded], networkPolicy: {httpFrom: []}, serviceMonitor: {enabled: true}", "whole API", "disable serviceMonitor"},
		{"extraArgs: [--http-hosts=a.example], serviceMonitor: {enabled: true}", "reject the scrapes", "remove the flag"},
		{"existingSecret: {tokenKey: ''}", "no authentication", "--http-require-token"},
		{"existingSecret: {tokenKey: ''}, extraArgs: [--http-require-token], serviceMonitor: {enabled: true}", "no token", "readTokenKey"},
		{"serviceMonitor: {enabled: true}", "no token", "readTokenKey"},
		{"serviceMonitor: {enabled: true}, existingSecret: {readTokenKey: token}", "no token of its own", "readTokenKey"},
	} {
		_, err := renderWith(t, "belfry", c.values)
		switch {
		case err == nil:
			t.Errorf("{%s} is accepted", c.values)
		case !strings.Contains(err.Error(), c.cause), !strings.Contains(err.Error(), c.remedy):
			t.Errorf("{%s}: %v; want %q and %q", c.values, err, c.cause, c.remedy)
		case strings.Contains(err.Error(), "hunter2"):
			t.Errorf("the error shows the password: %v", err)
		}
	}
}
