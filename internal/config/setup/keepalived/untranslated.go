package keepalived

import (
	"path"
	"slices"
	"strings"
)

// This file has the words for statements that are not translated. Each of them is reported anyway:
// these lists only make the remark shorter or more helpful.

// unneeded are about VRRP or keepalived's own process, or Murakumo has their effect anyway.
var unneeded = strings.Fields(`
	accept authentication auth_hmac auth_pass auth_type check_unicast_src checker_log_all_failures child_wait_time
	config_save_dir data_use_instance debug disable_local_igmp dynamic_interfaces enable_script_security fast_recovery
	fifo_write_vrrp_states_on_reload garp_* global_tracking ha_suspend hashed http_protocol include_check init_fail instance
	ip_family iproute_* json_version kernel_rx_buf_size linkbeat_* log_all_failures log_unknown_vrids lvs_flush*
	max_auto_priority mcast_dst_ip min_auto_priority_delay nat_mask native_ipv6 nftables* no_checker_emails no_email_faults
	no_virtual_ipaddress old_unicast_checksum preempt process_name process_names promote_secondaries random_seed
	reload_check_config reload_file router_id script_security script_user state sync_group_tracking_weight tls_compliant
	tmp_config_directory umask unicast_fault_no_peer unicast_ttl use_pid_dir use_symlink_paths version virtual_router_id vmac_* vrrp_check_unicast_src
	vrrp_garp_* vrrp_gna_interval vrrp_ipsets vrrp_iptables vrrp_mcast_group? vrrp_min_garp vrrp_rx_bufs_*
	vrrp_version vrrp_vmac_garp_intvl warmup *v3_checksum_as_v2 *_cpu_affinity *_dump_file *_no_swap *_process_name
	*_rcv_bufs* *_rlimit_* *_rt_priority bfd_priority checker_priority vrrp_priority *higher_prio_send_advert
	*lower_prio_no_advert *owner_ignore_adverts *skip_check_adv_addr`)

func isUnneeded(key string) bool {
	return slices.ContainsFunc(unneeded, func(pattern string) bool {
		ok, _ := path.Match(pattern, key) // the patterns are valid
		return ok
	})
}

// needed has what to do about statements without which a service breaks.
var needed = byKeyword(map[string]string{
	"static_ipaddress static_routes static_rules": "keepalived removes these when it stops: put them into the network configuration of the host, and remove this block",
	"net_namespace": "is not translated: add NetworkNamespacePath= to the service (systemctl edit murakumo), remove this line, and run init in that namespace",
	"misc_dynamic":  "here, each status but 0 takes the server out: let the script end with 0 for a healthy one, and remove this line",
	"vrrp_instance virtual_server real_server": "is not translated at this place, or with this name: correct the braces or the name, or remove it",
})

// advice has what to do about other statements that have no equivalent.
var advice = byKeyword(map[string]string{
	"bfd_instance track_bfd":  "is not needed: takeover-after: 0.4 in the alias notices a dead host as fast",
	"use_vmac use_vmac_addr":  "is not translated: the address moves to the link address of the other host, which tells the neighbours. Look for a neighbour that ignores that, and for scripts and rules that name the interface of keepalived",
	"use_ipvlan":              "is not translated: the address is on the interface itself",
	"startup_script":          "is not translated: run it with ExecStartPre= (systemctl edit murakumo)",
	"shutdown_script":         "is not translated: run it with ExecStopPost= (systemctl edit murakumo)",
	"vrf":                     "is not translated: write the interface of the VRF after the address in vip",
	"no_accept":               "is not translated: the active host accepts connections to the virtual IP, unless its firewall refuses them",
	"vrrp_strict strict_mode": "is not translated: in strict mode, keepalived can refuse connections to the virtual IP. Here the active host accepts them, unless its firewall refuses them",
	"lvs_sync_daemon lvs_sync_daemon_interface":                                                                                    "is not translated: connections through the load balancer end when the address moves",
	"notify_fifo vrrp_notify_fifo lvs_notify_fifo":                                                                                 "is not translated: mrkmctl watch --json prints the changes",
	"quorum_up quorum_down notify_up notify_down notify_fifo_script vrrp_notify_fifo_script lvs_notify_fifo_script":                "is not called: let mrkmctl watch --json start it, if you need it",
	"enable_traps enable_snmp_vrrp enable_snmp_checker enable_snmp_keepalived enable_snmp_rfc enable_snmp_rfcv2 enable_snmp_rfcv3": "is not translated: Murakumo has metrics for Prometheus in place of SNMP",
	"unicast_peer unicast_src_ip mcast_src_ip":                                                                                     "is left out: the hosts use one network for all aliases",
	"vrrp_script vrrp_track_process track_process vrrp_track_file track_file virtual_server_group":                                 "is left out, because nothing that is translated uses it",
	"retry nb_get_retry delay_before_retry":                                                                                        "is not translated: two failures in a row count",
	"alpha inhibit_on_failure omega":                                                                                               "is not translated: the checks and on-inactive of the listener decide about a backend",
	"digest regex":                                                                                                                 "is not compared, only the status: http_match finds a text in the page",
	"connect_ip":                                                                                                                   "is not translated: the check connects to the server itself",
})

// byKeyword returns a text for each keyword of the keys.
func byKeyword(texts map[string]string) map[string]string {
	all := map[string]string{}
	for keys, text := range texts {
		for key := range strings.FieldsSeq(keys) {
			all[key] = text
		}
	}
	return all
}
