vrrp_instance FROM_INC {
    interface bond0
    virtual_router_id 2
    virtual_ipaddress {
        198.51.100.2
    }
}
